//! Collects the results of a request to all members of a list. Each member gets a request of its own.

use std::collections::BTreeMap;

use crate::base::ids::TaskId;
use crate::pool::api::request::{Chosen, RequestEnd};
use crate::swim::node::Member;

#[derive(Debug, Default)]
pub(super) struct Gatherings {
    open: BTreeMap<TaskId, Gathering>,
    /// For each request that is still open, its gathering and its place in the list.
    places: BTreeMap<TaskId, (TaskId, usize)>,
}

#[derive(Debug)]
struct Gathering {
    requests: Vec<TaskId>,
    /// The live member that each request was for when it began.
    members: Vec<Option<Member>>,
    ends: Vec<Option<RequestEnd>>,
    missing: usize,
}

/// What becomes of the result of a request.
pub(super) enum Gathered {
    /// The request belongs to no gathering.
    Single(RequestEnd),
    Incomplete,
    Complete(TaskId, Vec<RequestEnd>),
}

impl Gatherings {
    /// The command `task` ends when all of these `requests` have ended. There must be at least one.
    pub(super) fn insert(&mut self, task: TaskId, requests: Vec<TaskId>, members: Vec<Option<Member>>) {
        self.places.extend(requests.iter().enumerate().map(|(place, request)| (*request, (task, place))));
        let missing = requests.len();
        self.open.insert(task, Gathering { requests, members, ends: vec![None; missing], missing });
    }

    /// The requests of the command `task`; none if it is another kind of command.
    pub(super) fn requests_of(&self, task: TaskId) -> Vec<TaskId> {
        self.open.get(&task).map(|gathering| gathering.requests.clone()).unwrap_or_default()
    }

    pub(super) fn open_requests(&self) -> usize {
        self.places.len()
    }

    pub(super) fn on_end(&mut self, request: TaskId, mut end: RequestEnd) -> Gathered {
        let Some((task, place)) = self.places.remove(&request) else { return Gathered::Single(end) };
        let Some(gathering) = self.open.get_mut(&task) else { return Gathered::Incomplete };
        let member = gathering.members.get_mut(place).and_then(Option::take);
        end.chosen = member.map(|member| Chosen { index: place, member });
        if let Some(slot) = gathering.ends.get_mut(place) {
            *slot = Some(end);
        }
        gathering.missing -= 1;
        if gathering.missing > 0 {
            return Gathered::Incomplete;
        }
        let ends = std::mem::take(&mut gathering.ends);
        self.open.remove(&task);
        Gathered::Complete(task, ends.into_iter().flatten().collect())
    }
}
