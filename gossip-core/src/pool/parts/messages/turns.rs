//! Limits the messages in progress, so that a burst uses up neither a receiver's connections nor this process's file
//! descriptors. Peers take turns, so that many messages to one don't delay those to another.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use crate::base::ids::TaskId;

/// Messages in progress at a time to one peer, which serves 256 connections.
pub(super) const EACH_MAX: usize = 32;

/// The default limit for all peers together: half of the usual limit of file descriptors.
const ALL_MAX: usize = 512;

#[derive(Debug)]
pub(super) struct Turns<M> {
    peers: BTreeMap<SocketAddr, PeerQueue<M>>,
    /// Peers that may be sent one more message, as soon as there is room.
    ready: VecDeque<SocketAddr>,
    running: usize,
    running_max: usize,
}

#[derive(Debug)]
struct PeerQueue<M> {
    running: usize,
    /// In the order of the calls.
    waiting: BTreeMap<TaskId, M>,
    is_ready: bool,
}

impl<M> Default for Turns<M> {
    fn default() -> Self {
        Self { peers: BTreeMap::new(), ready: VecDeque::new(), running: 0, running_max: ALL_MAX }
    }
}

impl<M> Turns<M> {
    /// Limits the total number of messages in progress.
    pub(super) fn set_max(&mut self, max: usize) {
        self.running_max = max.max(1);
    }

    pub(super) fn wait(&mut self, to: SocketAddr, task: TaskId, message: M) {
        let new = || PeerQueue { running: 0, waiting: BTreeMap::new(), is_ready: false };
        self.peers.entry(to).or_insert_with(new).waiting.insert(task, message);
        self.ready(to);
    }

    /// The next message to be sent, if there is room. It is in progress until it [ends](Self::end).
    pub(super) fn next(&mut self) -> Option<M> {
        while self.running < self.running_max {
            let to = self.ready.pop_front()?;
            let Some(peer) = self.peers.get_mut(&to) else { continue };
            peer.is_ready = false;
            // There is none if it was cancelled.
            let next = peer.waiting.pop_first();
            peer.running += usize::from(next.is_some());
            self.running += usize::from(next.is_some());
            self.ready(to);
            if let Some((_, message)) = next {
                return Some(message);
            }
        }
        None
    }

    /// A message to `to` is not in progress any more.
    pub(super) fn end(&mut self, to: SocketAddr) {
        let Some(peer) = self.peers.get_mut(&to) else { return };
        peer.running -= 1;
        self.running -= 1;
        self.ready(to);
    }

    /// Removes a queued message.
    pub(super) fn take(&mut self, to: SocketAddr, task: TaskId) -> Option<M> {
        let message = self.peers.get_mut(&to)?.waiting.remove(&task);
        self.ready(to);
        message
    }

    /// Queues a peer that may be sent another message, and forgets a peer without messages.
    fn ready(&mut self, to: SocketAddr) {
        let Some(peer) = self.peers.get_mut(&to) else { return };
        if peer.waiting.is_empty() {
            if peer.running == 0 && !peer.is_ready {
                self.peers.remove(&to);
            }
        } else if peer.running < EACH_MAX && !peer.is_ready {
            peer.is_ready = true;
            self.ready.push_back(to);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u16) -> SocketAddr {
        ([10, 0, 0, 1], number).into()
    }

    #[test]
    fn a_peer_with_many_messages_does_not_hold_up_another() {
        let mut turns = Turns::default();
        let many = (0..1000).map(|task| (peer(task as u16 % 20), task));
        many.for_each(|(to, task)| turns.wait(to, TaskId(task), (to, task)));

        let first: Vec<_> = std::iter::from_fn(|| turns.next()).collect();
        assert_eq!(first.len(), ALL_MAX);
        turns.wait(peer(99), TaskId(1000), (peer(99), 1000));
        let mut sent = first.clone();
        let mut place = 0;
        while let Some((to, _)) = sent.get(place).copied() {
            turns.end(to);
            sent.extend(std::iter::from_fn(|| turns.next()));
            place += 1;
        }

        let of = |to| sent.iter().filter(move |(other, _)| *other == to).map(|(_, task)| *task);
        assert!(of(peer(7)).is_sorted(), "those to one peer go out in order");
        assert_eq!(sent.len(), 1001, "each goes out once");
        let late = sent.iter().position(|(to, _)| *to == peer(99)).unwrap();
        assert!(late <= ALL_MAX + 20, "it had its turn after one of each other peer: {late}");
        assert!(turns.peers.is_empty() && turns.ready.is_empty() && turns.running == 0);
    }

    #[test]
    fn what_was_taken_back_does_not_go_out() {
        let mut turns = Turns::default();
        (0..100).for_each(|task| turns.wait(peer(1), TaskId(task), task));
        assert_eq!(std::iter::from_fn(|| turns.next()).count(), EACH_MAX);

        (32..99).for_each(|task| assert_eq!(turns.take(peer(1), TaskId(task)), Some(task)));
        assert_eq!(turns.next(), None);
        turns.end(peer(1));
        assert_eq!(turns.next(), Some(99));
        turns.end(peer(1));
        assert_eq!((turns.next(), turns.take(peer(1), TaskId(99))), (None, None));
    }

    #[test]
    fn a_peer_whose_only_message_was_taken_back_is_forgotten() {
        let mut turns = Turns::default();
        turns.wait(peer(1), TaskId(1), ());
        assert!(turns.take(peer(1), TaskId(1)).is_some());
        assert!(turns.next().is_none());
        assert!(turns.peers.is_empty() && turns.ready.is_empty());
    }
}
