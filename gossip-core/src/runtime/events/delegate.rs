//! The callbacks of a pool.

use std::time::Duration;

use bytes::Bytes;

use crate::base::ids::PoolId;
use crate::net::wait::queue::QueueStats;
use crate::pool::api::action::kinds::EventKinds;
use crate::pool::api::action::{Asks, Notice, PeerState, Question, Reply, UserMessage};
use crate::pool::api::joined::Joined;
use crate::pool::api::map::MapChange;
use crate::pool::api::migration::Migrated;
use crate::pool::exchange::Verdict;
use crate::runtime::events::answer::Answer;
use crate::runtime::events::subscriber::Subscriber;
use crate::swim::node::{Member, Node};

/// The panic payload of a callback that failed in another language. The reason is logged as an error and counted as a
/// panic, but a reliable message is still acknowledged.
#[doc(hidden)]
#[derive(Debug)]
pub struct CallbackFailed(pub String);

/// The callbacks of one or more pools. Every method has a default.
///
/// They run on the library's callback threads with no lock held. The events of a pool arrive one at a time and in
/// order. Questions (the methods that return an answer) have their own queue and must be answered within
/// `query_timeout`. A method may call any function, except a shutdown that would wait for it. A panic is caught and
/// counted, and the default answer is used. The pool drops the delegate on the thread of its last call.
///
/// To learn which pool is calling, override [`tell`](Self::tell) and [`ask`](Self::ask).
///
/// Metadata, state and the ack payload need no callback: see `update_node`, `set_local_state` and `set_ack_payload` of
/// [`Pool`](crate::Pool).
#[allow(unused_variables)]
pub trait Delegate: Send + Sync {
    /// The questions that this delegate answers. Read once, at registration.
    fn asks(&self) -> Asks {
        Asks::default()
    }

    /// The events that this delegate receives; others wake no thread. Read once, at registration.
    fn wants(&self) -> EventKinds {
        EventKinds::ALL
    }

    /// A function that surrounds each run of notifications on a callback thread. It must call its argument once. Read
    /// once, at registration.
    #[doc(hidden)]
    fn callback_scope(&self) -> fn(&mut dyn FnMut()) {
        |run| run()
    }

    /// A member joined or came back. Also called for this node when it starts.
    fn notify_join(&self, member: &Member) {}

    /// A member is gone: `member.state` says whether it died or left.
    fn notify_leave(&self, member: &Member) {}

    /// A member changed its metadata, or this node its own address.
    fn notify_update(&self, member: &Member) {}

    /// A member was restarted and has lost what it kept in memory; see [`Notice::Restarted`].
    fn notify_restart(&self, member: &Member) {}

    /// A member is suspected of having failed. Called only if [`wants`](Self::wants) includes
    /// [`EventKind::Suspected`](crate::EventKind::Suspected).
    fn notify_suspect(&self, member: &Member) {}

    /// The servers of some topic have changed; see [`Notice::Servers`]. Called only if [`wants`](Self::wants) includes
    /// [`EventKind::Servers`](crate::EventKind::Servers).
    fn notify_servers(&self) {}

    /// The broadcast queue has room again after it has refused a broadcast.
    fn notify_broadcast_room(&self) {}

    /// The shared map has changed.
    fn notify_entry(&self, change: &MapChange) {}

    /// `other` was refused because `existing` has the same name and still responds.
    fn notify_conflict(&self, existing: &Member, other: &Node) {}

    /// This node can't reach any other member or seed, and keeps trying; see [`Notice::Isolated`].
    fn notify_isolated(&self) {}

    /// This node is no longer isolated, or lost members have returned; see [`Notice::Healed`].
    fn notify_healed(&self, returned: usize, missing: usize) {}

    /// Other members had declared this node dead. Drop any data that they may have taken over.
    fn notify_declared_dead(&self) {}

    /// This node may have missed relayed broadcasts for good. Fetch any state that depends on them again.
    fn notify_broadcasts_lost(&self) {}

    /// A migration has changed this node's keys, encryption or label. A pool with a `key_file` has already saved its keys.
    /// Save any other change (see [`Pool::keys`](crate::Pool::keys)), or the node can't join after a restart.
    fn notify_migrated(&self, migrated: &Migrated) {}

    /// The seeds of a [`Pool::add_seeds`](crate::Pool::add_seeds) have been tried; see
    /// [`Notice::SeedsTried`].
    fn notify_seeds(&self, tried: &Joined) {}

    /// A message arrived. A reliable message is acknowledged when this returns.
    fn notify_msg(&self, message: &UserMessage) {}

    /// Another node's application state arrived by push/pull.
    fn merge_remote_state(&self, state: &[u8], join: bool) {}

    /// Like [`merge_remote_state`](Self::merge_remote_state), with the sender. By default it calls that method.
    fn merge_remote_state_from(&self, peer: &PeerState) {
        self.merge_remote_state(&peer.state, peer.join);
    }

    /// A probe of `member` was answered directly, `rtt` after it was sent.
    fn notify_ping_complete(&self, member: &Member, rtt: Duration, payload: &[u8]) {}

    /// The state for a push/pull; `None` uses the published one. Called only if [`asks`](Self::asks) selects it.
    fn local_state(&self, join: bool) -> Option<Vec<u8>> {
        None
    }

    /// Whether `member` may be a member. The reason for a refusal is logged. Called for every new node and every change
    /// of a member, if [`asks`](Self::asks) selects it. A refused node can still read and write the map. Only a key or a
    /// label keeps it away in every case.
    fn notify_alive(&self, member: &Member) -> Result<(), String> {
        Ok(())
    }

    /// Whether the state received in a join, with these nodes, may be merged. Called only if [`asks`](Self::asks)
    /// selects it.
    fn notify_merge(&self, members: &[Member]) -> Result<(), String> {
        Ok(())
    }

    /// Whether a member that doesn't respond may be pinged over TCP. Called only if [`asks`](Self::asks) selects it.
    fn allow_tcp_ping(&self, name: &[u8]) -> bool {
        true
    }

    /// Event queues that the pool fills directly; read once, at registration. They replace [`tell`](Self::tell) and, if
    /// one of them answers questions, [`ask`](Self::ask).
    #[doc(hidden)]
    fn subscribers(&self) -> Vec<Subscriber> {
        Vec::new()
    }

    /// The counters of the delegate's own queue. It is called by the thread that reads the metrics, and must not block.
    fn queue(&self) -> Option<QueueStats> {
        None
    }

    /// This many events were dropped because the callbacks were too slow. Membership changes are never dropped.
    fn notify_overflow(&self, dropped: u64) {}

    /// The pool has ended, and events that were still queued have been dropped. This is the last call.
    fn notify_shutdown(&self) {}

    /// Receives every event, and calls the method for it.
    fn tell(&self, pool: PoolId, notice: Notice) {
        match notice {
            Notice::Joined(member) => self.notify_join(&member),
            Notice::Left(member) => self.notify_leave(&member),
            Notice::Updated(member) => self.notify_update(&member),
            Notice::Conflict { existing, other } => self.notify_conflict(&existing, &other),
            Notice::Message(message) => self.notify_msg(&message),
            Notice::Pinged { member, rtt, payload } => self.notify_ping_complete(&member, rtt, &payload),
            Notice::RemoteState(peer) => self.merge_remote_state_from(&peer),
            Notice::Restarted(member) => self.notify_restart(&member),
            Notice::Suspected(member) => self.notify_suspect(&member),
            Notice::Servers => self.notify_servers(),
            Notice::BroadcastRoom => self.notify_broadcast_room(),
            Notice::DeclaredDead => self.notify_declared_dead(),
            Notice::Entry(change) => self.notify_entry(&change),
            Notice::Isolated => self.notify_isolated(),
            Notice::Healed { returned, missing } => self.notify_healed(returned, missing),
            Notice::BroadcastsLost => self.notify_broadcasts_lost(),
            Notice::Migrated(migrated) => self.notify_migrated(&migrated),
            Notice::SeedsTried(tried) => self.notify_seeds(&tried),
            Notice::Overflow { dropped } => self.notify_overflow(dropped),
            Notice::Ended => self.notify_shutdown(),
        }
    }

    /// Receives a reliable message, passes it to [`tell`](Self::tell) and accepts it. Override it to refuse messages.
    fn take(&self, pool: PoolId, message: UserMessage) -> Verdict {
        self.tell(pool, Notice::Message(message));
        Ok(())
    }

    /// Receives every question, and calls the method for it. Override it to keep `answer` and reply later.
    fn ask(&self, pool: PoolId, question: Question, answer: Answer) {
        let verdict = match question {
            Question::LocalState { join } => {
                let state =
                    self.local_state(join).map_or(Reply::Refuse, |state| Reply::State(Bytes::from(state)));
                return answer.give(state);
            }
            Question::AdmitAlive(member) => self.notify_alive(&member),
            Question::AdmitMerge(members) => self.notify_merge(&members),
            Question::AllowStreamPing(name) => {
                self.allow_tcp_ping(name.as_bytes()).then_some(()).ok_or_else(|| "no tcp ping".to_owned())
            }
        };
        match verdict {
            Ok(()) => answer.admit(),
            Err(reason) => answer.refuse(&reason),
        }
    }
}
