//! Counts how calls end, by topic and by member, and warns of those that keep failing.
//!
//! Links report each end here. Metrics, the doctor, explanations and topic reports read the
//! counts. There is no timer, and only the first call for a topic or to a member allocates.

mod recent;
mod sent;
mod served;
mod topic_table;
mod warnings;

pub(crate) use recent::CallResult;
pub(crate) use sent::SentCalls;
pub(crate) use served::{ServedTopics, Unfinished};
