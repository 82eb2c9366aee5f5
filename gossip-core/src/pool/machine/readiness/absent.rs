//! Lost members and missing hosts, as operators see and forget them.

use std::net::IpAddr;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Machine;
use crate::swim::node::Member;

impl Machine {
    /// Makes all members stop trying to reconnect to a member that will not return. The member is pinged first, and
    /// stays if it responds. If no member has that name, it may be the IP address of a host, whose members are all meant.
    pub fn forget(&mut self, now: Time, name: &NodeName) -> Result<(), CommandError> {
        self.at(now);
        let context = &mut self.context;
        let is_known = self.rejoin.forget(context, name)
            || host_in(name).is_some_and(|host| self.rejoin.forget_host(context, host));
        if is_known { Ok(()) } else { Err(CommandError::UnknownMember(name.clone())) }
    }

    /// A worker's seed hosts on which no member runs.
    pub(crate) fn missing_hosts(&self) -> Vec<IpAddr> {
        self.rejoin.missing_hosts(&self.context).into_iter().collect()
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
        self.rejoin.follow_first_pool(&mut self.context, name);
    }
}

/// Reads an IP address, which may be in brackets.
fn host_in(name: &NodeName) -> Option<IpAddr> {
    let text = str::from_utf8(name.as_bytes()).ok()?;
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    bare.parse().ok().map(|host: IpAddr| host.to_canonical())
}
