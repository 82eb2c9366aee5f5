//! Turns the notices of a pool into the agent's events.

use std::mem;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use gossip_core::{
    Asks, Delegate, Event, EventKind, EventKinds, Events, Member, MigrationKind, Notice, PoolConfig,
    QueueStats, State, Step, SubscribeOptions, Subscriber, UserMessage,
};
use parking_lot::Mutex;
use tokio::task::coop::consume_budget;
use tokio::time::timeout_at;

use super::pool::PoolView;
use super::view::View;
use crate::api::members::endpoint;
use crate::base::json::Object;
use crate::base::text::{Text, escaped};
use crate::base::time::{Instant, millis};
use crate::output::events::MESSAGE_PREVIEW;

/// No notice reports a refutation, so the suspects are looked up this often. Without suspects, nothing is polled.
const SUSPECTS_PERIOD: Duration = Duration::from_millis(100);

const KINDS: [EventKind; 13] = [
    EventKind::Joined,
    EventKind::Left,
    EventKind::Updated,
    EventKind::Restarted,
    EventKind::Suspected,
    EventKind::Conflict,
    EventKind::Message,
    EventKind::Pinged,
    EventKind::Isolated,
    EventKind::Healed,
    EventKind::Migrated,
    EventKind::DeclaredDead,
    EventKind::Ended,
];

/// A pool's delegate, which queues its notices from the first one on.
pub(crate) struct NoticeQueue {
    events: Arc<Events>,
    subscribers: Mutex<Vec<Subscriber>>,
}

impl NoticeQueue {
    pub(crate) fn new(config: &PoolConfig) -> Arc<Self> {
        let events = Events::new(config.message_queue_depth);
        let options = SubscribeOptions { kinds: EventKinds::from_iter(KINDS), ..SubscribeOptions::default() };
        let subscriber = Subscriber::new(Arc::clone(&events), options, Asks::default());
        Arc::new(Self { events, subscribers: Mutex::new(vec![subscriber]) })
    }
}

impl Delegate for NoticeQueue {
    fn subscribers(&self) -> Vec<Subscriber> {
        mem::take(&mut *self.subscribers.lock())
    }

    fn queue(&self) -> Option<QueueStats> {
        Some(self.events.stats())
    }
}

/// Publishes the notices of one pool until its queue is closed.
pub(crate) async fn pass_on(view: Rc<View>, pool: Rc<PoolView>, queue: Arc<NoticeQueue>) {
    let publisher = Publisher { view: &view, pool: &pool };
    let mut review_at = Instant::now();
    loop {
        if review_at <= Instant::now() {
            publisher.find_refutations();
            review_at = Instant::now() + SUSPECTS_PERIOD;
        }
        let has_suspects = !pool.records.borrow().suspects.is_empty();
        let next = queue.events.next();
        let event = if has_suspects { timeout_at(review_at, next).await.ok() } else { Some(next.await) };
        match event {
            Some(Ok(Event::Told { notice, .. })) => publisher.on_notice(notice).await,
            Some(Ok(Event::Overflow { .. })) => publisher.find_suspects(),
            Some(Err(_)) => return,
            _ => {}
        }
        // The followers must get their turn before a burst fills their queues.
        consume_budget().await;
    }
}

struct Publisher<'a> {
    view: &'a View,
    pool: &'a PoolView,
}

impl Publisher<'_> {
    fn publish(&self, kind: &'static str, fields: Object) {
        self.view.bus.publish(kind, Some(self.pool.id()), fields);
    }

    async fn on_notice(&self, notice: Notice) {
        match notice {
            Notice::Joined(member) => {
                self.publish_state("join", &member);
                self.note_suspicion(&member);
            }
            Notice::Restarted(member) => self.publish_state("restart", &member),
            Notice::Suspected(member) => self.note_suspicion(&member),
            Notice::Updated(member) => {
                let row = self.pool.records.borrow().row(&member);
                self.publish("update", row);
            }
            Notice::Left(member) => self.on_left(&member).await,
            Notice::Conflict { existing, other } => {
                let fields = Object::new()
                    .with("name", Text::from(existing.name()))
                    .with("endpoint", endpoint(existing.addr()))
                    .with("other", endpoint(other.addr.socket_addr()));
                self.publish("conflict", fields);
            }
            Notice::Message(message) => self.publish("message", message_fields(&message)),
            Notice::Pinged { member, rtt, .. } => {
                let smooth = self.pool.records.borrow_mut().add_round_trip(member.name(), rtt);
                let fields = Object::new().with("name", Text::from(member.name()));
                self.publish("ping", fields.with("rtt_ms", millis(rtt)).with("smooth_ms", millis(smooth)));
            }
            Notice::Isolated => self.publish("isolated", Object::new()),
            Notice::Healed { returned, missing } => {
                self.publish("healed", Object::new().with("returned", returned).with("missing", missing));
            }
            Notice::Migrated(migrated) => {
                if migrated.kind == MigrationKind::Encryption && migrated.step != Step::Accept {
                    self.pool.records.borrow_mut().verifies_outgoing = true;
                }
                let fields =
                    Object::new().with("kind", migrated.kind.name()).with("step", migrated.step.name());
                self.publish("migrated", fields.with("by", Text::from(&migrated.by)));
            }
            Notice::DeclaredDead => {
                self.pool.declared_dead.update(|count| count + 1);
                self.publish("declared_dead", Object::new());
            }
            Notice::Overflow { .. } => self.find_suspects(),
            Notice::Ended => self.view.is_broken.set(true),
            _ => {}
        }
    }

    fn publish_state(&self, kind: &'static str, member: &Member) {
        self.pool.records.borrow_mut().list(member);
        let row = self.pool.records.borrow().row(member);
        self.publish(kind, row);
    }

    async fn on_left(&self, member: &Member) {
        let has_left = member.state == State::Left;
        // The pool soon forgets why a worker has died.
        let death = if has_left { None } else { self.pool.pool.explain(member.name().as_bytes()).await.ok() };
        let row = self.pool.records.borrow_mut().unlist(member);
        if let Some(why) = death {
            self.pool.records.borrow_mut().former.note_death(why);
        }
        self.publish(if has_left { "leave" } else { "fail" }, row);
    }

    /// A member's join may still be queued, and must be published first.
    fn note_suspicion(&self, member: &Member) {
        let is_listed = self.pool.records.borrow().listed.contains_key(member.name());
        let is_suspect = is_listed && member.state == State::Suspect;
        if is_suspect && self.pool.records.borrow_mut().suspects.insert(member.name().clone()) {
            self.publish_state("suspect", member);
        }
    }

    /// For the notices that a full queue has dropped.
    fn find_suspects(&self) {
        for member in self.pool.pool.members().iter() {
            self.note_suspicion(member);
        }
    }

    fn find_refutations(&self) {
        let suspects = self.pool.records.borrow().suspects.clone();
        for name in suspects {
            let members = self.pool.pool.members();
            if let Some(member) = members.find(name.as_bytes()).filter(|member| member.state == State::Alive)
            {
                self.pool.records.borrow_mut().suspects.remove(&name);
                self.publish_state("refuted", member);
            }
        }
    }
}

fn message_fields(message: &UserMessage) -> Object {
    // A relayed broadcast comes from a member that has passed it on.
    let sender = message.origin.as_ref().map(|origin| &origin.node).or(message.sender.as_ref());
    Object::new()
        .with("sender", sender.map(Text::from))
        .with("source", endpoint(message.from))
        .with("reliable", message.reliable)
        .with("size", message.bytes.len())
        .with("text", escaped(&message.bytes[..message.bytes.len().min(MESSAGE_PREVIEW)]))
}
