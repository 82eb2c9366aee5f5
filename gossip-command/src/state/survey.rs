//! Asks the members of a pool for their topics, but only while a client waits for the table.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use gossip_core::{AsyncPool, Error, Member, NodeName, Refusal};
use tokio::sync::watch;
use tokio::time::sleep_until;

use super::topic_rows::{Answer, rows};
use crate::api::topics::TopicTable;
use crate::base::time::{Instant, now};

/// How many members are asked at a time.
const BATCH: usize = 256;
/// The pause between two surveys keeps the requests to 100 a second, however many clients there are.
const PAUSE_PER_MEMBER: Duration = Duration::from_millis(10);
const PAUSE_LONGEST: Duration = Duration::from_secs(10);
/// The bounds of the time that a member has for its answer.
const TIMEOUTS: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10));
/// No batch begins after this time, so that the client gets a response before its timeout.
const BATCHES_WITHIN: Duration = Duration::from_secs(20);
/// The time until a member that can't answer is asked again.
const UNSUPPORTED_FOR: Duration = Duration::from_secs(60);

type Outcome = watch::Receiver<Option<Rc<TopicTable>>>;

/// Clients that wait at the same time share the answers.
pub(crate) struct Survey {
    asker: Rc<Asker>,
    latest: RefCell<Option<Outcome>>,
}

struct Asker {
    pool: AsyncPool,
    pause_ends: Cell<Instant>,
    /// When to ask again, by name and incarnation.
    unsupported: RefCell<BTreeMap<(NodeName, u32), Instant>>,
}

impl Survey {
    pub(super) fn new(pool: AsyncPool) -> Self {
        let asker = Asker { pool, pause_ends: Instant::now().into(), unsupported: RefCell::default() };
        Self { asker: Rc::new(asker), latest: RefCell::default() }
    }

    /// The result of the running survey, or of a new one. `None` if the agent ends first.
    pub(crate) async fn table(&self) -> Option<Rc<TopicTable>> {
        let running = self.latest.borrow().clone().filter(|outcome| outcome.has_changed().is_ok());
        let mut outcome = running.unwrap_or_else(|| self.begin());
        outcome.wait_for(Option::is_some).await.ok()?.clone()
    }

    fn begin(&self) -> Outcome {
        let ((sender, outcome), asker) = (watch::channel(None), Rc::clone(&self.asker));
        tokio::task::spawn_local(async move { sender.send(Some(Rc::new(asker.ask_all().await))).ok() });
        self.latest.replace(Some(outcome.clone()));
        outcome
    }
}

impl Asker {
    async fn ask_all(&self) -> TopicTable {
        sleep_until(self.pause_ends.get()).await;
        let (begun, members, mut answers) = (Instant::now(), self.pool.members(), Vec::new());
        self.unsupported.borrow_mut().retain(|_, until| begun < *until);
        for batch in members.members().chunks(BATCH) {
            let has_time = begun.elapsed() < BATCHES_WITHIN;
            let ask = async |member: &Member| (member.name().clone(), self.ask(member, has_time).await);
            answers.extend(join_all(batch.iter().map(&ask)).await);
        }
        let pause = PAUSE_PER_MEMBER.saturating_mul(answers.len().try_into().unwrap_or(u32::MAX));
        self.pause_ends.set(Instant::now() + pause.min(PAUSE_LONGEST));
        TopicTable { time: now(), pool: self.pool.id().0, members: answers.len(), topics: rows(&answers) }
    }

    async fn ask(&self, member: &Member, has_time: bool) -> Answer {
        let identity = (member.name().clone(), member.incarnation);
        if self.unsupported.borrow().contains_key(&identity) {
            return Answer::Unsupported;
        }
        if !has_time {
            return Answer::Missing("there was no time left to ask it".to_owned());
        }
        let timeout = (4 * self.pool.config().probe_timeout).clamp(TIMEOUTS.0, TIMEOUTS.1);
        match self.pool.topics(member.name().clone(), timeout).await {
            Ok(report) => Answer::Report(report),
            Err(Error::RequestNotTaken(Refusal::NoLinks | Refusal::UnknownTopic)) => {
                self.unsupported.borrow_mut().insert(identity, Instant::now() + UNSUPPORTED_FOR);
                Answer::Unsupported
            }
            Err(Error::Timeout(_) | Error::RequestNotTaken(Refusal::Expired)) => {
                Answer::Missing(format!("no answer within {} s", timeout.as_secs_f64()))
            }
            Err(error) => Answer::Missing(error.to_string()),
        }
    }
}
