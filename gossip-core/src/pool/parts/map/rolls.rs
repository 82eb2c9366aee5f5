//! Connects the [roll](super::roll) with the map's comparisons and saves.

use super::SharedMap;
use super::comparison::{Compared, Comparison, ComparisonStage};
use super::format::{MapMessage, MapResponse, Standing};
use super::loaded::MapLoaded;
use super::roll::{MapSaves, RollKeeper, RollMessage};
use crate::base::ids::ExchangeId;
use crate::base::time::{Time, earlier};
use crate::pool::api::action::Action;
use crate::pool::api::roll::RollChange;
use crate::pool::context::Context;

impl SharedMap {
    #[inline]
    pub(crate) fn roll(&self) -> &RollKeeper {
        &self.roll
    }

    pub(crate) fn roll_mut(&mut self) -> &mut RollKeeper {
        &mut self.roll
    }

    fn saves(&self) -> MapSaves {
        MapSaves { unsaved_since: self.unsaved_since(), has_failed: self.has_save_failed() }
    }

    pub(crate) fn note_restored_entries(&mut self) {
        if self.has_shared_entries() {
            self.roll.on_restored_entries();
        }
    }

    pub(super) fn has_loaded(&self) -> bool {
        self.joining.loaded == MapLoaded::Yes && !self.joining.outlook.withholds_map && !self.lacks_room()
    }

    /// The last message of a comparison that has nothing else left to do.
    pub(super) fn roll_request(&self, context: &Context, running: &mut Comparison) -> Option<MapMessage> {
        let is_due = running.stage != ComparisonStage::Roll
            && (running.has_supplied() || running.result.has_merged() && self.roll.is_telling(&running.peer))
            && self.roll.needs_exchange(context, &running.peer, running.has_lost_sources);
        is_due.then(|| {
            running.stage = ComparisonStage::Roll;
            MapMessage::Roll(self.roll.request(context, self.has_loaded()))
        })
    }

    pub(super) fn on_roll_response(&mut self, context: &Context, running: &Comparison, theirs: &RollMessage) {
        self.roll.on_response(context, &running.peer, theirs, self.has_loaded(), running.has_supplied());
    }

    /// How a comparison ends whose connection has broken. In a reload, a worker may exit just after it has supplied its map.
    pub(super) fn result_of_broken(&mut self, context: &Context, running: &Comparison) -> Compared {
        if running.stage != ComparisonStage::Roll || running.has_lost_sources {
            return Compared::Failed;
        }
        let has_file =
            context.swim.roster().last_known(running.peer.as_bytes()).is_some_and(|it| it.has_file());
        if running.standing != Some(Standing::Ready) || !has_file && self.roll.has_hosts() {
            return Compared::Failed;
        }
        if has_file {
            self.roll.on_vouched(context.now());
        }
        running.result.clone()
    }

    pub(super) fn on_roll_request(&mut self, context: &Context, id: ExchangeId, theirs: &RollMessage) {
        let peer = context.streams.get(&id).and_then(|stream| stream.map_sender.clone()).unwrap_or_default();
        let has_its_entries = self.overflow.is_none() && context.is_full_member();
        self.roll.on_request(context, (id, &peer), theirs, self.has_loaded(), has_its_entries);
    }

    /// Sends the responses and begins the comparisons that are due. Returns when to call it again.
    pub(crate) fn advance_roll(&mut self, context: &mut Context) -> Option<Time> {
        let (now, saves, is_loaded) = (context.now(), self.saves(), self.has_loaded());
        for target in self.roll.take_forgotten() {
            self.drop_sources(Some(&target));
        }
        for (id, response) in self.roll.take_responses(context, saves, is_loaded) {
            context.act(Action::Reply { id, answer: MapResponse::Roll(response).encode(now) });
        }
        if self.roll.take_urgency(context) && saves.unsaved_since.is_some() && !saves.has_failed {
            self.hasten_save(now);
        }
        let mut next_turn = None;
        // A load asks its sources itself, and ends with news for the roll.
        while (self.load.is_none() || self.roll.is_current())
            && !self.handover.is_running
            && self.overflow.is_none()
            && let Some((due, peer)) = self.roll.next_peer(context)
        {
            let due = due.max(self.free_at(context, false));
            if due > now {
                next_turn = Some(due);
                break;
            }
            // A comparison that is running has a last step too.
            self.roll.on_asked(&peer.name);
            self.compare(context, &peer);
        }
        earlier(next_turn.filter(|due| *due != Time::FAR), self.roll.next_deadline(context))
    }

    pub(crate) fn poll_roll_store(&mut self, context: &Context) -> Option<Box<RollChange>> {
        self.roll.poll_store(context, self.saves())
    }

    /// Until when a leave that has done all else waits for the roll.
    pub(crate) fn sign_off(&mut self, context: &Context) -> Option<Time> {
        self.roll.sign_off(context, self.saves())
    }

    pub(crate) fn is_spreading_roll(&self, context: &Context) -> bool {
        self.roll.is_spreading(context, self.saves())
    }

    /// Lets the map follow a change of the roll.
    pub(crate) fn wake(&mut self) {
        self.must_advance = true;
    }
}
