//! Goes round the members of a pool to find the changes that have no event: blocked UDP or TCP, and `gossip forget`.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use gossip_core::internal::runtime::worker::name::is_name_of_worker;
use gossip_core::{Explanation, Member, NodeName, PathState, State};
use tokio::time::sleep;

use super::pool::PoolView;
use super::view::View;
use crate::base::time::Instant;

const PERIOD: Duration = Duration::from_secs(1);
/// The members of each kind that are reviewed in a period, so that a large pool costs no more than a small one.
const REVIEWS: usize = 16;
/// The pings that must fail after a probe before UDP counts as blocked. A single datagram can be lost on any network.
const PINGS: usize = 3;
/// The time in which members must name their lost members.
pub(crate) const LOST_WAIT: Duration = Duration::from_secs(1);
/// Members that have named any are asked again after this time, because they forget a lost member without a message.
const LOST_PERIOD: Duration = Duration::from_secs(30);

pub(crate) async fn review(view: Rc<View>, pool: Rc<PoolView>) {
    // Dead members have their own list, so that they don't wait for a round through a large pool.
    let (mut live, mut dead) = (VecDeque::new(), VecDeque::new());
    let mut lost_due = Some(Instant::now());
    loop {
        sleep(PERIOD).await;
        // This node sees later deaths itself.
        if pool.pool.num_members() > 1
            && lost_due.is_some_and(|due| due <= Instant::now())
            && let Ok(reports) = pool.pool.ask_for_lost_members(LOST_WAIT).await
        {
            lost_due = (!reports.is_empty()).then(|| Instant::now() + LOST_PERIOD);
        }
        refill(&pool, &mut live, &mut dead);
        for name in dead.drain(..REVIEWS.min(dead.len())) {
            review_dead(&view, &pool, &name).await;
        }
        for _ in 0..REVIEWS {
            let Some(name) = live.pop_front() else { break };
            review_live(&pool, &name).await;
            // Its pings have used up the period, and the dead members need their turn.
            if pool.records.borrow().listed.get(&name).is_some_and(|listed| listed.is_udp_blocked) {
                break;
            }
        }
    }
}

fn refill(pool: &PoolView, live: &mut VecDeque<NodeName>, dead: &mut VecDeque<NodeName>) {
    let records = pool.records.borrow();
    if live.is_empty() {
        live.extend(records.listed.keys().cloned());
    }
    if dead.is_empty() {
        dead.extend(records.former.iter().filter(|it| it.is_dead()).map(|it| it.member.name().clone()));
    }
}

async fn explain(pool: &PoolView, name: &NodeName) -> Option<Explanation> {
    let why = pool.pool.explain(name.as_bytes()).await.ok()?;
    // An isolated node holds back its suspicions, so its members may all look alive.
    pool.records.borrow_mut().probes_fail = why.is_isolated && pool.pool.num_members() > 2;
    Some(why)
}

async fn review_dead(view: &View, pool: &PoolView, name: &NodeName) {
    let Some(why) = explain(pool, name).await else { return };
    if why.member.state != State::Left {
        pool.records.borrow_mut().former.note_death(why);
    } else if !is_name_of_worker(name.as_bytes()) {
        view.publish_forgotten(pool, name);
    }
}

async fn review_live(pool: &PoolView, name: &NodeName) {
    let Some(why) = explain(pool, name).await else { return };
    let is_udp_blocked = match why.path {
        PathState::OneWay | PathState::Relayed | PathState::StreamOnly => {
            Some(!answers_pings(pool, &why.member).await)
        }
        // A probe is running.
        PathState::Unknown => None,
        _ => Some(false),
    };
    if let Some(listed) = pool.records.borrow_mut().listed.get_mut(name) {
        listed.is_tcp_blocked = why.tcp_fails;
        listed.is_udp_blocked = is_udp_blocked.unwrap_or(listed.is_udp_blocked);
        if listed.is_udp_blocked {
            listed.round_trips.clear();
        }
    }
}

async fn answers_pings(pool: &PoolView, member: &Member) -> bool {
    for _ in 0..PINGS {
        if pool.pool.ping(member, pool.pool.config().probe_timeout).await.is_ok() {
            return true;
        }
    }
    false
}
