//! Lost members and missing hosts, as operators see and forget them.

use std::net::IpAddr;
use std::time::SystemTime;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Machine;
use crate::pool::parts::map::{since_1970, stamp_of};
use crate::swim::node::Member;

impl Machine {
    /// Makes all members stop trying to reconnect to a member that will not return. The member is pinged first, and
    /// stays if it responds. If no member has that name, it may be the IP address of a host, whose members are all meant.
    pub fn forget(&mut self, now: Time, name: &NodeName) -> Result<(), CommandError> {
        self.at(now);
        let context = &mut self.context;
        let is_known = self.rejoin.forget(context, name)
            || name.as_host().is_some_and(|host| self.rejoin.forget_host(context, host));
        let is_source = self.map.as_mut().is_some_and(|map| map.forget_source(context, name, is_known));
        if is_known || is_source { Ok(()) } else { Err(CommandError::UnknownMember(name.clone())) }
    }

    /// Lets all nodes that wait for absent hosts start without them, and without the writes that only those have. `clock` is
    /// the time of day.
    #[doc(hidden)]
    pub fn accept_loss(&mut self, now: Time, clock: SystemTime) -> Result<(), CommandError> {
        let now = self.at(now);
        let roll = self.map.as_mut().ok_or(CommandError::NoMap)?.roll_mut();
        roll.set_clock(now, stamp_of(since_1970(clock)));
        roll.waive(&self.context);
        Ok(())
    }

    /// Whether the result of [`forget`](Self::forget) or `accept_loss` has yet to reach the roll of a member, or the disk.
    #[doc(hidden)]
    pub fn is_spreading_roll(&self) -> bool {
        self.map.as_ref().is_some_and(|map| map.is_spreading_roll(&self.context))
    }

    /// A worker's seed hosts on which no member runs.
    pub(crate) fn missing_hosts(&self) -> Vec<IpAddr> {
        self.rejoin.missing_hosts(&self.context).into_iter().collect()
    }

    /// The seed hosts on which a node runs that doesn't accept this one, for example because it has another key.
    pub(crate) fn refusing_hosts(&self) -> Vec<IpAddr> {
        self.rejoin.refusing_hosts().collect()
    }

    /// The lost members of this node, and those of [`set_reported_lost`](Self::set_reported_lost).
    pub(crate) fn lost_members(&self) -> Vec<Member> {
        self.rejoin.all_lost_members(&self.context)
    }

    /// Notes the lost members of other nodes, so that this one can forget them too.
    pub(crate) fn set_reported_lost(&mut self, members: Vec<Member>) {
        self.rejoin.set_reported(members);
    }

    /// The worker's first pool has had an `Action::Forget`.
    pub(crate) fn follow_forget(&mut self, now: Time, name: &NodeName) {
        self.at(now);
        self.with_map(|map, context| _ = map.forget_source(context, name, false));
        self.rejoin.follow_first_pool(&mut self.context, name);
    }
}
