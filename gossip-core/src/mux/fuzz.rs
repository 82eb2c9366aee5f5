//! The body of a fuzz target: any first bytes are routed to at most one pool or listener.
//!
//! Kept in the library so that ordinary tests run it too; not part of the interface.
#![doc(hidden)]

use super::listener::ListenerName;
use super::prefix::{Framing, MAX_LABEL};
use super::routes::{MoreBytes, RouteError, Routes, Routing, listener_id};
use crate::base::ids::PoolId;

/// The bytes arrive one by one. A decision never changes, and at the end there always is one.
pub fn first_bytes(bytes: &[u8]) {
    let Ok(routes) = all_owners() else { return debug_assert!(false, "these owners fit on one port") };
    let mut decided = None;
    for seen in 0..=bytes.len().min(2 + MAX_LABEL) {
        let seen = bytes.get(..seen).unwrap_or_default();
        let routing = routes.judge_stream(seen, MoreBytes::Possible);
        let before = decided.get_or_insert_with(|| routing.clone());
        if *before == Routing::Undecided {
            *before = routing;
        } else {
            debug_assert_eq!(*before, routing, "another owner after {} bytes", seen.len());
        }
    }
    debug_assert_ne!(routes.judge_stream(bytes, MoreBytes::Ended), Routing::Undecided);
    debug_assert_ne!(routes.judge_datagram(bytes), Routing::Undecided);
}

/// A port with every kind of owner.
fn all_owners() -> Result<Routes, RouteError> {
    let mut routes = Routes::default();
    routes.add_pool(PoolId(1), Framing::Prefix)?;
    routes.add_pool(PoolId(2), Framing::Label(b"orders".as_slice().into()))?;
    routes.add_pool(PoolId(3), Framing::Bare)?;
    routes.add_listener(ListenerName::Native)?;
    routes.add_listener(ListenerName::Id(listener_id(0x4801)?))?;
    for prefix in [&b"PRI"[..], b"PRI * HTTP/2.0", b"\x16\x03"] {
        routes.add_listener(ListenerName::Prefix(prefix.to_vec().into()))?;
    }
    routes.add_packet_receiver()?;
    Ok(routes)
}
