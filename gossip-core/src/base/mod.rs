//! Types that all other folders use: time, randomness, ids, names, addresses, counts.

pub mod addr;
#[doc(hidden)]
pub mod config_error;
#[doc(hidden)]
pub mod endpoint;
#[doc(hidden)]
pub mod histogram;
pub mod ids;
pub mod keys;
#[doc(hidden)]
pub mod limit;
#[cfg(feature = "net")]
pub(crate) mod lock;
#[doc(hidden)]
pub mod name;
#[doc(hidden)]
pub mod networks;
#[doc(hidden)]
pub mod rng;
pub(crate) mod rows;
#[doc(hidden)]
pub mod seed;
#[doc(hidden)]
pub mod time;
