//! The push/pull: a header, the node records, the state of the application. It has no length, so the reader
//! waits for one record after the other.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;

use super::budget::{FREE, Reservation};
use super::decode::{decode_node_record, decode_push_pull_header, split_node_record};
use super::encode::encode_push_pull_header;
use super::error::Refused;
use super::limits::{NODE_RECORDS_MAX, NODES_MAX, STREAM_RECORD_MAX, USER_STATE_MAX};
use super::message::{MessageType, NodeRecord, PushPullHeader, blob_bytes};
use super::msgpack::scan::Scan;
use crate::base::name::NodeName;

/// Appends the type byte and the header. `nodes` records and the state of the application follow. `relay`
/// is about relayed broadcasts, which memberlist does not have.
pub fn begin_state(join: bool, nodes: u32, user_state_len: usize, relay: &[u8], out: &mut Vec<u8>) {
    let user_state_len = user_state_len as i64;
    let relay = Cow::Borrowed(relay);
    begin_with(&PushPullHeader { nodes: nodes.into(), user_state_len, join, relay, is_waiting: false }, out);
}

/// The same for any header.
pub(crate) fn begin_with(header: &PushPullHeader<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::PushPull as u8);
    encode_push_pull_header(header, out);
}

/// The state that a peer sent. All its records can be decoded.
#[derive(Clone)]
pub struct RemoteState {
    /// Whether the push/pull is part of a join.
    pub join: bool,
    /// The peer has said that it isn't ready.
    pub is_waiting: bool,
    /// The state of the peer's application.
    pub user_state: Bytes,
    /// The peer and its name, once the machine has identified them. It does so only if there is a `user_state`.
    pub from: Option<(SocketAddr, Option<NodeName>)>,
    /// About relayed broadcasts; empty from memberlist.
    pub relay: RelaySection,
    body: Bytes,
    /// Where each record begins in the body.
    starts: Vec<u32>,
    kinds: BTreeSet<NodeKind>,
    /// Memory for all this, until the state is dropped.
    _share: Arc<Reservation>,
}

/// What a push/pull says about relayed broadcasts.
#[derive(Debug, Clone)]
pub struct RelaySection {
    bytes: Bytes,
    /// Whether the push/pull was encrypted.
    pub is_encrypted: bool,
}

impl Deref for RelaySection {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// State and versions of a node, as its record has them; fewer than six versions count as zeros.
pub type NodeKind = (i64, [u8; 6]);

impl RemoteState {
    /// The distinct pairs of state and protocol versions among the records.
    pub fn kinds(&self) -> &BTreeSet<NodeKind> {
        &self.kinds
    }

    /// The number of records.
    pub fn len(&self) -> usize {
        self.starts.len()
    }

    /// Whether the state has no record.
    pub fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    /// Decodes the records one by one.
    pub fn nodes(&self) -> impl Iterator<Item = NodeRecord<'_>> {
        self.starts.iter().filter_map(|&start| self.record_at(start))
    }

    /// Decodes the record at an index.
    pub fn node(&self, i: usize) -> Option<NodeRecord<'_>> {
        self.record_at(*self.starts.get(i)?)
    }

    /// The sender's own record, if the state identifies it. Nodes that pass on boot ids put theirs first.
    pub fn sender(&self) -> Option<NodeRecord<'_>> {
        self.node(0).filter(|first| first.boot_id != 0 || self.len() == 1)
    }

    fn record_at(&self, start: u32) -> Option<NodeRecord<'_>> {
        Some(split_node_record(self.body.get(start as usize..)?).ok()?.0)
    }
}

impl fmt::Debug for RemoteState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RemoteState")
            .field("join", &self.join)
            .field("nodes", &self.len())
            .field("user_state_len", &self.user_state.len())
            .finish()
    }
}

/// Finds the parts of a push/pull in a buffer that grows.
#[derive(Debug)]
pub(super) struct StateReader {
    scan: Scan,
    header: PushPullHeader<'static>,
    /// `None` until the header is complete.
    records_start: Option<usize>,
    starts: Vec<u32>,
    kinds: BTreeSet<NodeKind>,
    last_kind: Option<NodeKind>,
}

impl StateReader {
    /// A reader of the push/pull whose header `scan` will find.
    pub(super) fn new(scan: Scan) -> Self {
        let header = PushPullHeader::default();
        let starts = Vec::new();
        let kinds = BTreeSet::new();
        Self { scan, header, records_start: None, starts, kinds, last_kind: None }
    }

    /// True once the push/pull is complete.
    pub(super) fn advance(&mut self, bytes: &[u8]) -> Result<bool, Refused> {
        if self.records_start.is_none() {
            let Some(record) = self.scan.advance(bytes, STREAM_RECORD_MAX)? else { return Ok(false) };
            let PushPullHeader { nodes, user_state_len, join, relay, is_waiting } =
                decode_push_pull_header(record)?;
            let relay = Cow::Owned(relay.into_owned());
            self.header = PushPullHeader { nodes, user_state_len, join, relay, is_waiting };
            self.records_start = Some(self.scan.end());
            self.scan = Scan::of_record(self.scan.end());
        }
        let PushPullHeader { nodes, user_state_len, .. } = self.header;
        let nodes = checked(nodes, NODES_MAX).ok_or(Refused::Nodes(nodes))?;
        while self.starts.len() < nodes {
            if !self.take_record(bytes)? {
                return Ok(false);
            }
        }
        // Like Go, only after the records: a wrong record is reported first.
        let user_state_len =
            checked(user_state_len, USER_STATE_MAX).ok_or(Refused::UserStateLen(user_state_len))?;
        Ok(bytes.len() >= self.scan.end() + user_state_len)
    }

    /// Bytes of memory besides the message: a record may have a single byte, and its position takes four.
    pub(super) fn index_size(&self) -> usize {
        size_of::<u32>() * self.starts.capacity() + 2 * size_of::<NodeKind>() * self.kinds.len()
    }

    /// The state, once [`advance`](Self::advance) has said that `bytes` holds all of it.
    pub(super) fn finish(&mut self, body: Bytes, share: Reservation, is_encrypted: bool) -> RemoteState {
        let PushPullHeader { join, user_state_len, relay, is_waiting, .. } = std::mem::take(&mut self.header);
        let start = self.scan.end().min(body.len());
        let len = checked(user_state_len, body.len() - start).unwrap_or_default();
        let mut user_state = body.slice(start..start + len);
        if len <= FREE {
            // A copy, so that an application that keeps it does not keep all records in memory.
            user_state = Bytes::copy_from_slice(&user_state);
        }
        let starts = std::mem::take(&mut self.starts);
        let kinds = std::mem::take(&mut self.kinds);
        let relay = RelaySection { bytes: relay.into_owned().into(), is_encrypted };
        RemoteState {
            join,
            is_waiting,
            user_state,
            from: None,
            relay,
            body,
            starts,
            kinds,
            _share: Arc::new(share),
        }
    }

    fn take_record(&mut self, bytes: &[u8]) -> Result<bool, Refused> {
        let start = self.scan.start();
        let room = (self.records_start.unwrap_or(start) + NODE_RECORDS_MAX).saturating_sub(start);
        let whole = bytes.get(start..).filter(|_| self.scan.is_fresh());
        let whole = whole.map(|rest| rest.get(..room).unwrap_or(rest));
        // A complete record is decoded at once. A scan waits for others, without reading bytes again.
        let (record, end) = match whole.map(|rest| (split_node_record(rest), rest.len())) {
            Some((Ok((record, rest)), len)) => (record, start + len - rest.len()),
            _ => match self.scan.advance(bytes, room)? {
                Some(record) => (decode_node_record(record)?, self.scan.end()),
                None => return Ok(false),
            },
        };
        let versions = blob_bytes(&record.versions).first_chunk().copied().unwrap_or_default();
        let kind = (record.state, versions);
        if self.last_kind.replace(kind) != Some(kind) {
            self.kinds.insert(kind);
        }
        self.starts.push(u32::try_from(start).map_err(|_| Refused::RecordTooLong(NODE_RECORDS_MAX))?);
        self.scan = Scan::of_record(end);
        Ok(true)
    }
}

/// A number from the wire, unless it is negative or above `max`.
pub(super) fn checked(number: i64, max: usize) -> Option<usize> {
    usize::try_from(number).ok().filter(|&number| number <= max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_records_together_may_not_claim_more_than_the_limit() {
        // One record of ten bytes, then one of eight and what it claims.
        let claiming = |len: usize| {
            let head = b"\x81\xa5Nodes\x02\x81\xa4Node\xa3abc\x81\xa1x\xdb".as_slice();
            StateReader::new(Scan::of_record(0)).advance(&[head, &(len as u32).to_be_bytes()].concat())
        };

        assert_eq!(claiming(NODE_RECORDS_MAX - 18), Ok(false));
        assert_eq!(claiming(NODE_RECORDS_MAX - 17), Err(Refused::RecordTooLong(NODE_RECORDS_MAX - 10)));
    }
}
