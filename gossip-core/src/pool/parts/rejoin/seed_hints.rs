//! What an operator should check when a seed can't be joined.

use std::net::SocketAddr;

use crate::base::limit::warn_limited;
use crate::pool::context::Context;
use crate::pool::exchange::ExchangeError;

pub(super) fn seed_hint(error: &ExchangeError) -> &'static str {
    match error {
        _ if error.is_other_host() => "give all nodes the same encryption key, or set allow_unencrypted",
        ExchangeError::Connect(broken) if broken.is_refusal() => {
            "check that the seed is running, and its port"
        }
        ExchangeError::Connect(_) | ExchangeError::ConnectTimeout | ExchangeError::Timeout => {
            "check the seed's address, the route and the firewalls"
        }
        ExchangeError::Closed | ExchangeError::Reset(_) => {
            "compare the pool id, framing and label with the seed's, and check its cidrs_allowed, that it has a key or allow_unencrypted, and that no load balancer sends the PROXY protocol"
        }
        _ if error.is_mismatch() => "compare the pool id, framing and label with the seed's",
        ExchangeError::Foreign(_) => {
            "check the seed's port, and that no load balancer sends the PROXY protocol"
        }
        _ => "compare the keys, name and versions with the seed's",
    }
}

/// Workers have the same pool id and framing, and other ways to go wrong.
pub(super) fn worker_hint(
    context: &Context,
    addr: SocketAddr,
    error: &ExchangeError,
) -> Option<&'static str> {
    if !context.is_worker() {
        return None;
    }
    let own = context.own_host();
    Some(match error {
        _ if error.is_other_host() => return None,
        ExchangeError::Connect(_) if own.is_loopback() && !addr.ip().is_loopback() => {
            "this worker has only a loopback address; check the network of this host, bind_addr (GOSSIP_BIND) and advertise_addr"
        }
        ExchangeError::Connect(broken) if broken.is_refusal() => {
            "check that the seed is running, that its workers have the seeds too (GOSSIP_SEEDS), that this is their bind_port (GOSSIP_BIND), and that no firewall rejects it"
        }
        ExchangeError::Closed
        | ExchangeError::Reset(_)
        | ExchangeError::OtherLabel
        | ExchangeError::OtherPool
            if error.is_mismatch() || context.config.cidrs_allowed.is_empty() =>
        {
            "another program or application has that seed port; compare the application's name (the label) and bind_port (GOSSIP_BIND) with that host's, and read its log"
        }
        _ => return None,
    })
}

/// No worker of this application responds on the seed port of its own host.
pub(super) fn warn_of_own_seed_port(context: &mut Context, addr: SocketAddr, error: &ExchangeError) {
    let hint = if error.is_timeout() {
        "a frozen worker or another program has the seed port of this host, or a firewall blocks it; `ss -tulpn` shows the process"
    } else if matches!(error, ExchangeError::Connect(broken) if broken.is_refusal()) {
        "another program has the seed port of this host for UDP or on another address, or advertise_addr is not this host's; check `ss -tulpn`, and change bind_port (GOSSIP_BIND) on all hosts"
    } else {
        "another program has the seed port of this host; stop it, or give all hosts another bind_port, as with GOSSIP_BIND=:8946"
    };
    warn_limited!(context.limiter, context.now(), reason: hint, "cannot join a seed", hint: hint, %addr, %error);
}
