//! The member list that this node sends in a push/pull.
//!
//! The machine only copies the list, which is quick even in a pool of thousands. The task of the exchange encodes it,
//! which takes ten times as long.

use std::borrow::Cow;
use std::fmt;
use std::hint::black_box;
use std::sync::Arc;

use bytes::Bytes;

use crate::swim::node::{Node, State};
use crate::swim::roster::{GROUP, Record};
use crate::swim::topics::TopicList;
use crate::wire::encode::encode_node_record;
use crate::wire::message::{NodeRecord, PushPullHeader};
use crate::wire::push_pull::begin_with;

/// The estimated size of a record with a typical name and metadata, in bytes.
const RECORD_LIKELY: usize = 128;

/// The message is encoded in pieces of this size, which fit into the L1 cache.
const PIECE: usize = 2 * 1024;

/// A snapshot of this node's member list and application state.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct OwnState {
    /// All members, this node first.
    pub known: Vec<Known>,
    /// The application's state.
    pub user_state: Bytes,
    /// The state of relayed broadcasts. It is empty unless the peer runs this library.
    pub relay: Bytes,
    /// This node tells the peer that it isn't ready.
    pub is_waiting: bool,
}

/// One member in a push/pull.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Known {
    /// The data that it has announced.
    pub node: Arc<Node>,
    /// Its incarnation.
    pub incarnation: u32,
    /// Its state.
    pub state: State,
    /// Its feature bits, as in [`Record`].
    pub features: u8,
    /// Its boot id; 0 if unknown.
    pub boot_id: u64,
    /// Its topics; `None` if they are unknown for this incarnation.
    pub topics: Option<Arc<TopicList>>,
}

impl From<&Record> for Known {
    fn from(record: &Record) -> Self {
        let &Record { incarnation, state, features, boot_id, .. } = record;
        let topics = record.current_topics().cloned();
        Self { node: Arc::clone(&record.node), incarnation, state, features, boot_id, topics }
    }
}

impl OwnState {
    /// The estimated length of the message, in bytes.
    pub fn encoded_len(&self) -> usize {
        RECORD_LIKELY * self.known.len() + self.user_state.len() + self.relay.len()
    }

    /// Encodes the message, beginning with its type byte, and passes it to `put` in pieces. In one piece it would need
    /// a megabyte of temporary memory for ten thousand members.
    pub fn write(&self, join: bool, put: &mut dyn FnMut(&[u8])) {
        let header = PushPullHeader {
            nodes: self.known.len() as i64,
            user_state_len: self.user_state.len() as i64,
            join,
            relay: Cow::Borrowed(&self.relay),
            is_waiting: self.is_waiting,
        };
        let mut piece =
            Vec::with_capacity((PIECE + GROUP * RECORD_LIKELY).min(self.encoded_len() + RECORD_LIKELY));
        begin_with(&header, &mut piece);
        for group in self.known.chunks(GROUP) {
            // A prefetch: the processor loads the records of a group together, instead of waiting for each in turn.
            black_box(group.iter().filter_map(|known| known.node.meta.as_bytes().first()).max());
            for known in group.iter() {
                known.encode(&mut piece);
            }
            if piece.len() >= PIECE {
                put(&piece);
                piece.clear();
            }
        }
        put(&piece);
        put(&self.user_state);
    }
}

impl Known {
    fn encode(&self, out: &mut Vec<u8>) {
        let node = &self.node;
        let record = NodeRecord {
            name: Cow::Borrowed(node.name.as_bytes()),
            addr: Some(Cow::Borrowed(node.addr.ip.as_bytes())),
            port: node.addr.port,
            meta: node.meta.as_blob().map(Cow::Borrowed),
            incarnation: self.incarnation,
            state: self.state as i64,
            features: self.features,
            boot_id: self.boot_id,
            topics: self.topics.as_ref().and_then(|topics| topics.as_blob()),
            versions: Some(Cow::Borrowed(&node.versions.to_bytes())),
        };
        encode_node_record(&record, out);
    }
}

impl fmt::Debug for OwnState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnState")
            .field("known", &self.known.len())
            .field("user_state_len", &self.user_state.len())
            .finish()
    }
}
