//! The part of the driver that keeps a pool without an encryption key to its own host.

use std::net::IpAddr;
use std::time::Duration;

use crate::base::time::Time;
use crate::runtime::driver::Driver;
use crate::runtime::node::own_host;

/// The shortest time between two lists of the host's addresses, so that a flood from another host costs little.
const LIST_INTERVAL: Duration = Duration::from_millis(100);

impl Driver {
    /// Whether the pool must refuse `ip`. The host may just have got that address, so the list is read again first.
    #[inline]
    pub(super) fn is_other_host(&mut self, now: Time, ip: IpAddr) -> bool {
        if !self.machine.is_other_host(ip) {
            return false;
        }
        self.list_own_addresses(now);
        self.machine.is_other_host(ip)
    }

    /// An address can also move to another host. A port that listens only on loopback gets nothing from there.
    pub(super) fn review_own_addresses(&mut self, now: Time) {
        let bound = self.shared.resources.port.local_addrs();
        if self.machine.keeps_to_host() && !bound.iter().all(|addr| addr.ip().is_loopback()) {
            self.list_own_addresses(now);
        }
    }

    #[cold]
    fn list_own_addresses(&mut self, now: Time) {
        if now < self.next_address_list {
            return;
        }
        self.next_address_list = now + LIST_INTERVAL;
        if let Some(addresses) = own_host::addresses(self.shared.resources.port.local_addrs()) {
            self.machine.keep_to_host(addresses);
        }
    }
}
