//! What the agent records about the members of one pool, beyond what the pool itself knows.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use gossip_core::{AsyncPool, CommandError, Error, Explanation, Member, NodeName, PoolId, State};

use super::former::FormerMembers;
use super::survey::Survey;
use crate::api::members::{describe, endpoint};
use crate::base::json::Object;
use crate::base::text::Text;
use crate::base::time::{millis, now};

/// The median of this many round trips is shown, so that an outlier doesn't move a member in the diagram.
const ROUND_TRIPS: usize = 7;

pub(crate) struct PoolView {
    pub(crate) pool: AsyncPool,
    pub(crate) survey: Survey,
    pub(crate) is_ready: Cell<bool>,
    pub(crate) declared_dead: Cell<u64>,
    pub(super) records: RefCell<Records>,
}

/// A live member whose join has been published.
pub(super) struct Listed {
    /// The state in its latest event, and the time of that event.
    pub(super) state: State,
    since: String,
    pub(super) round_trips: VecDeque<Duration>,
    pub(super) is_udp_blocked: bool,
    pub(super) is_tcp_blocked: bool,
}

/// A time, and the received and sent totals.
pub(super) type Sample = (String, u64, u64);

#[derive(Default)]
pub(super) struct Records {
    pub(super) listed: BTreeMap<NodeName, Listed>,
    pub(super) suspects: BTreeSet<NodeName>,
    pub(super) former: FormerMembers,
    pub(super) first_contact: Option<String>,
    /// When this node learnt of each lost member.
    pub(super) lost_since: BTreeMap<NodeName, String>,
    pub(super) packet_history: VecDeque<Sample>,
    pub(super) publication_history: VecDeque<Sample>,
    pub(super) probes_fail: bool,
    pub(super) verifies_outgoing: bool,
}

/// Why there is no explanation or no target for a name.
pub(crate) enum NoAnswer {
    Unknown(String),
    Failed(Error),
}

impl PoolView {
    pub(super) fn new(pool: AsyncPool) -> Self {
        let records =
            Records { verifies_outgoing: pool.config().gossip_verify_outgoing, ..Records::default() };
        Self {
            survey: Survey::new(pool.clone()),
            pool,
            is_ready: Cell::new(false),
            declared_dead: Cell::new(0),
            records: records.into(),
        }
    }

    pub(crate) fn id(&self) -> PoolId {
        self.pool.id()
    }

    /// How many more members `min_members` requires. Members that go don't make a pool unready again.
    pub(super) fn members_missing(&self) -> usize {
        if self.is_ready.get() {
            0
        } else {
            self.pool.config().min_members.saturating_sub(self.pool.num_members())
        }
    }

    /// Like `Pool::explain`, but a dead member stays dead. It returns the text too.
    pub(crate) async fn explain(&self, name: &Text) -> Result<(Explanation, String), NoAnswer> {
        let present = match self.pool.explain(&name.0).await {
            Ok(why) => Some(why),
            Err(Error::Command(CommandError::UnknownMember(_))) => None,
            Err(error) => return Err(NoAnswer::Failed(error)),
        };
        let remembered =
            self.records.borrow().former.get(&name.0).and_then(|it| it.explain(present.as_ref()));
        if let Some(found) = remembered.or_else(|| present.map(|why| (why.clone(), why.to_string()))) {
            return Ok(found);
        }
        let is_former = self.records.borrow().former.get(&name.0).is_some();
        Err(match self.lost_member(name).await.filter(|_| !is_former) {
            Some(member) => NoAnswer::Unknown(format!(
                "{name} ({}) was lost before this node started, so this node does not know why; ask an older member",
                member.addr()
            )),
            None => NoAnswer::Unknown(unknown(name)),
        })
    }

    /// The doctor's target for a member, even one that the pool has forgotten.
    pub(crate) async fn target(&self, name: &Text) -> Result<Text, NoAnswer> {
        let former = self.records.borrow().former.get(&name.0).map(|former| former.member.clone());
        let member = match former {
            Some(member) => member,
            None if self.pool.members().find(&name.0).is_some() => return Ok(name.clone()),
            None => self.lost_member(name).await.ok_or_else(|| NoAnswer::Unknown(unknown(name)))?,
        };
        let address = endpoint(member.addr());
        // The part of a name after a slash would be read as the address.
        let with_name =
            name.as_str().filter(|name| !name.contains('/')).map(|name| format!("{name}/{address}"));
        Ok(with_name.unwrap_or(address).as_str().into())
    }

    async fn lost_member(&self, name: &Text) -> Option<Member> {
        let (_, lost) = self.pool.absent().await.ok()?;
        lost.into_iter().find(|member| member.name().as_bytes() == name.0)
    }
}

fn unknown(name: &Text) -> String {
    format!("no member is named {name}")
}

impl Records {
    /// Notes that an event is published about the state of a live member.
    pub(super) fn list(&mut self, member: &Member) {
        let name = member.name();
        self.former.remove(name);
        let listed = self.listed.entry(name.clone()).or_insert_with(|| Listed {
            state: member.state,
            since: String::new(),
            round_trips: VecDeque::new(),
            is_udp_blocked: false,
            is_tcp_blocked: false,
        });
        (listed.state, listed.since) = (member.state, now());
        if self.listed.len() > 1 {
            self.first_contact.get_or_insert_with(now);
        }
    }

    /// Returns the member's row among the former members.
    pub(super) fn unlist(&mut self, member: &Member) -> Object {
        self.listed.remove(member.name());
        self.suspects.remove(member.name());
        self.former.add(member)
    }

    /// Returns the median of the member's round trips.
    pub(super) fn add_round_trip(&mut self, name: &NodeName, round_trip: Duration) -> Duration {
        let Some(listed) = self.listed.get_mut(name) else { return round_trip };
        listed.is_udp_blocked = false;
        if listed.round_trips.len() == ROUND_TRIPS {
            listed.round_trips.pop_front();
        }
        listed.round_trips.push_back(round_trip);
        median(&listed.round_trips).unwrap_or(round_trip)
    }

    /// The row of a live member.
    pub(super) fn row(&self, member: &Member) -> Object {
        let listed = self.listed.get(member.name());
        describe(member)
            .with("since", listed.filter(|it| it.state == member.state).map(|it| &it.since))
            .with("rtt_ms", listed.and_then(|it| median(&it.round_trips)).map(millis))
            .with("udp_blocked", listed.is_some_and(|it| it.is_udp_blocked))
            .with("tcp_blocked", listed.is_some_and(|it| it.is_tcp_blocked))
    }
}

fn median(durations: &VecDeque<Duration>) -> Option<Duration> {
    let mut sorted = Vec::from_iter(durations.iter().copied());
    sorted.sort();
    let last = sorted.len().checked_sub(1)?;
    Some((sorted[last / 2] + sorted[last.div_ceil(2)]) / 2)
}
