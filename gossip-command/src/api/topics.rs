//! The table of all members' topics.

use serde::{Deserialize, Serialize};

use crate::base::text::Text;

/// `/topics.json`
#[derive(Serialize)]
pub(crate) struct TopicTable {
    pub(crate) time: String,
    pub(crate) pool: u8,
    pub(crate) members: usize,
    pub(crate) topics: Vec<TopicRow>,
}

/// `gossip man` explains the fields.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TopicRow {
    pub(crate) member: Text,
    pub(crate) topic: Option<String>,
    pub(crate) state: String,
    pub(crate) troubled: bool,
    pub(crate) reason: Option<Text>,
    pub(crate) rate: Option<f64>,
    pub(crate) replied: Option<u64>,
    pub(crate) failed: Option<u64>,
    pub(crate) not_taken: Option<u64>,
    pub(crate) late: Option<u64>,
    pub(crate) unfinished: Option<u64>,
    pub(crate) overdue: Option<u64>,
    pub(crate) mean_ms: Option<f64>,
    pub(crate) longest_ms: Option<f64>,
    pub(crate) seconds: Option<f64>,
}
