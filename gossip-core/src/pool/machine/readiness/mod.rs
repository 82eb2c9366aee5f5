//! When a node may serve. Begin with the table in [`verdict`].
//!
//! | file | job |
//! | --- | --- |
//! | `verdict` | decides, as a pure function of the facts |
//! | `waits` | gathers the facts, and acts on the verdict |
//! | `map_access` | withholds the map from the program meanwhile |
//! | `minimums`, `counted_hosts` | count the members and hosts that a start needs |
//! | `roll` | holds a start until the hosts that ran last are there, and passes what the seeds show to the roll |
//! | `further_pools` | holds a pool until the one from which it comes is ready |
//! | `last_host`, `behind` | keep the two notes beside the map file, which the next start reads |
//! | `worker` | the inputs that concern only a worker |
//! | `obstacles`, `missing_hosts`, `awaited_host`, `absent` | tell operators why a node waits, and let them forget a host |
//! | `state` | the fields that the machine keeps for all of these |

mod absent;
pub(super) mod awaited_host;
mod behind;
mod counted_hosts;
mod further_pools;
mod last_host;
mod map_access;
mod minimums;
mod missing_hosts;
mod obstacles;
mod roll;
pub(super) mod state;
mod verdict;
mod waits;
mod worker;
