//! Warns if the default of `bind_addr` puts the program's own services on a public IPv6 address.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tracing::warn;

use crate::net::address::advertise::public_ipv6;
use crate::net::port::Port;

/// How often to look again. A host often gets its IPv6 address after its services have started.
const INTERVAL: Duration = Duration::from_secs(30);

/// The warning of one node, which is logged at most once.
pub(super) struct Exposure {
    port: Arc<Port>,
    is_logged: AtomicBool,
}

impl Exposure {
    pub(super) fn new(port: &Arc<Port>) -> Arc<Self> {
        Arc::new(Self { port: Arc::clone(port), is_logged: AtomicBool::new(false) })
    }

    pub(super) fn check(&self) {
        if self.port.serves_program()
            && let Some(addr) = public_ipv6(self.port.local_addrs())
            && !self.is_logged.swap(true, Relaxed)
        {
            warn!(
                %addr,
                hint = "set bind_addr: to 0.0.0.0 for IPv4 only, or to 0.0.0.0,:: if this is intended; neither keys nor a firewall for IPv4 protect listeners",
                "the services of this program listen on a public ipv6 address"
            );
        }
    }

    pub(super) async fn keep_checking(self: Arc<Self>) {
        while !self.is_logged.load(Relaxed) {
            tokio::time::sleep(INTERVAL).await;
            self.check();
        }
    }
}
