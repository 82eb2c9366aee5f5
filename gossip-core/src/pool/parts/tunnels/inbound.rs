//! The tunnels that other nodes have opened to this one: rule 7 of `design/TUNNELS.md`.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use crate::base::ids::ExchangeId;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::{Context, Descriptors, Purpose};
use crate::pool::exchange::link::LinkInput;
use crate::wire::keyring::Key;
use crate::wire::link::{Batch, Hello, TUNNEL_ACCEPTED};

#[derive(Debug)]
pub(super) struct Inbound {
    /// The connections that have had only a hello, which may be a recording. They count like any other connection on
    /// which no message has arrived.
    welcomed: BTreeMap<ExchangeId, Served>,
    open: BTreeMap<ExchangeId, Served>,
    pub(super) descriptors: Descriptors,
}

#[derive(Debug)]
struct Served {
    /// The source of its datagrams.
    from: SocketAddr,
    name: NodeName,
    /// Whether `from` is the address that the sender advertises.
    is_advertised: bool,
    /// The key of its frames, if they are encrypted.
    key: Option<Key>,
    heard: Time,
    received: u64,
}

/// The sender of a frame.
pub(super) struct Sender {
    pub(super) addr: SocketAddr,
    /// `None` unless the sender can be reached at `addr`.
    pub(super) name: Option<NodeName>,
    pub(super) is_first_frame: bool,
}

impl Inbound {
    pub(super) fn new(descriptors: Descriptors) -> Self {
        Self { welcomed: BTreeMap::new(), open: BTreeMap::new(), descriptors }
    }

    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    pub(super) fn contains(&self, id: ExchangeId) -> bool {
        self.open.contains_key(&id) || self.welcomed.contains_key(&id)
    }

    /// The name of the node at `addr`, if it has a tunnel to this node.
    pub(super) fn sender_at(&self, addr: SocketAddr) -> Option<&NodeName> {
        self.open.values().rfind(|served| served.from == addr && served.is_advertised).map(|it| &it.name)
    }

    pub(super) fn on_hello(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        hello: Hello,
        key: Option<Key>,
        inputs: &mut VecDeque<(ExchangeId, LinkInput)>,
    ) {
        let Some(peer) = context.inbound(id).map(|stream| stream.peer) else { return };
        // The keys may have changed since the connection was accepted.
        if !context.layers.own().accepts(key.as_ref()) {
            return context.close(id);
        }
        // A proxy hides the sender's address. But without a key, a sender must not choose the source of its datagrams.
        let ip = if key.is_some() { hello.dialled.ip() } else { peer.ip() };
        let from = SocketAddr::new(ip, hello.dialled.port());
        let is_advertised = from == hello.dialled;
        let served = Served { from, name: hello.from, is_advertised, key, heard: context.now(), received: 0 };
        self.welcomed.insert(id, served);
        let boot_id = context.swim.start();
        inputs.push_back((id, LinkInput::Welcome { link: 0, highest: TUNNEL_ACCEPTED, boot_id }));
    }

    pub(super) fn on_frames(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        batch: &Batch,
        inputs: &mut VecDeque<(ExchangeId, LinkInput)>,
    ) -> Option<Sender> {
        let first = self.welcomed.remove(&id);
        let is_first_frame = first.is_some();
        if let Some(served) = first {
            context.inbound(id)?.purpose = Purpose::InboundTunnel;
            self.make_room(context, &served);
            self.open.insert(id, served);
            self.descriptors.report(self.open.len());
        }
        let served = self.open.get_mut(&id)?;
        served.heard = context.now();
        served.received += batch.records.len() as u64;
        if batch.asks {
            inputs.push_back((id, LinkInput::Send(Batch { confirmed: served.received, ..Batch::default() })));
        }
        let is_named = served.is_advertised && context.swim.allows(served.from.ip().into());
        let name = is_named.then(|| served.name.clone());
        Some(Sender { addr: served.from, name, is_first_frame })
    }

    /// Closes the former tunnel of the sender, whose end may have been lost, and the quietest ones beyond the limit.
    fn make_room(&mut self, context: &mut Context, new: &Served) {
        self.close_all(context, |_, served| served.from == new.from && served.name == new.name);
        while self.open.len() >= self.descriptors.allowed()
            && let Some((&quietest, _)) = self.open.iter().min_by_key(|(_, served)| served.heard)
        {
            context.stats.tunnels_crowded_out += 1;
            self.on_end(quietest);
            context.close(quietest);
        }
    }

    /// Closes the connections whose key the pool no longer accepts. The senders replace the others themselves.
    pub(super) fn close_revoked(&mut self, context: &mut Context) {
        self.close_all(context, |context, served| !context.layers.own().accepts(served.key.as_ref()));
    }

    fn close_all(&mut self, context: &mut Context, is_meant: impl Fn(&Context, &Served) -> bool) {
        let all = self.open.iter().chain(&self.welcomed);
        let meant: Vec<_> = all.filter(|(_, served)| is_meant(context, served)).map(|(id, _)| *id).collect();
        for id in meant {
            self.on_end(id);
            context.close(id);
        }
    }

    /// Returns whether the exchange was a tunnel.
    pub(super) fn on_end(&mut self, id: ExchangeId) -> bool {
        if self.open.remove(&id).is_some() {
            self.descriptors.report(self.open.len());
            return true;
        }
        self.welcomed.remove(&id).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;
    use crate::wire::keyring::Keyring;
    use crate::wire::link::TUNNEL_INSTANCE;

    const PEER: ([u8; 4], u16) = ([10, 0, 0, 2], 40_000);

    /// The sender of the first frame on a connection from [`PEER`], whose hello has the address `claimed`.
    fn sender(config: PoolConfig, claimed: &str) -> (String, bool) {
        let key = config.keyring.keys().first().cloned();
        let (context, inputs) = (&mut Context::of(config), &mut VecDeque::new());
        let mut inbound = Inbound::new(Descriptors::new(4));
        let id = context.add_stream(Purpose::Inbound, PEER.into());
        let hello = Hello {
            random: [0; 16],
            instance: TUNNEL_INSTANCE,
            dialled: claimed.parse().unwrap(),
            from: "n1".into(),
        };
        inbound.on_hello(context, id, hello, key, inputs);
        let sender = inbound.on_frames(context, id, &Batch::default(), inputs).unwrap();
        (sender.addr.to_string(), sender.name.is_some())
    }

    fn encrypted() -> PoolConfig {
        PoolConfig {
            keyring: Keyring::new([], Some(Key::new(&[7; 16]).unwrap())).unwrap(),
            ..PoolConfig::lan(1)
        }
    }

    #[test]
    fn only_a_sender_with_the_key_can_name_another_host_as_its_source() {
        assert_eq!(sender(PoolConfig::lan(1), "10.0.0.2:7946"), ("10.0.0.2:7946".into(), true));
        assert_eq!(sender(PoolConfig::lan(1), "10.0.0.9:7946"), ("10.0.0.2:7946".into(), false));
        assert_eq!(sender(encrypted(), "10.0.0.9:7946"), ("10.0.0.9:7946".into(), true));
    }

    #[test]
    fn a_source_outside_of_the_allowed_networks_gets_no_tunnel_back() {
        let config = PoolConfig { cidrs_allowed: vec!["10.0.0.0/24".parse().unwrap()], ..encrypted() };

        assert_eq!(sender(config, "10.9.0.9:7946"), ("10.9.0.9:7946".into(), false));
    }
}
