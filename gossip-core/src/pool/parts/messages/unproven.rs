//! Inbound connections on which no complete message has arrived yet. Any host can open them, even without a key.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::context::{Context, Purpose, Stream};

/// This many are kept even if connections run short, because a large message takes time.
const MAX: usize = 64;

/// A member sends its first message within this time, unless the message is large or the host is busy.
const PATIENCE: Duration = Duration::from_secs(1);
const URGENT: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct UnprovenStreams {
    /// When there were too many, and the newest of them at that time.
    noticed: Option<(Time, ExchangeId)>,
}

/// What to do about them when connections run short.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Advice {
    /// There are few of them.
    Ignore,
    /// There are too many, but they may be members that have only just connected.
    Wait,
    /// Close this one, the oldest of the source that has the most.
    Close(ExchangeId),
}

impl UnprovenStreams {
    pub(super) fn advise(&mut self, context: &Context, is_urgent: bool) -> Advice {
        // A push/pull is recognised when it is complete or, if unencrypted, when it begins. Push/pulls have their own
        // limit.
        let is_unproven = |stream: &Stream| stream.purpose == Purpose::Inbound && stream.idle_since.is_none();
        let unproven = || context.streams.iter().filter(|(_, stream)| is_unproven(stream));
        let Some((&newest, _)) = unproven().next_back().filter(|_| unproven().count() > MAX) else {
            self.noticed = None;
            return Advice::Ignore;
        };
        let now = context.now();
        let (since, last) = *self.noticed.get_or_insert((now, newest));
        if now.since(since) < if is_urgent { URGENT } else { PATIENCE } {
            return Advice::Wait;
        }
        let mut sources = BTreeMap::new();
        // Ids ascend, so the first of a source is its oldest.
        for (id, stream) in unproven().take_while(|(id, _)| **id <= last) {
            sources.entry(source(stream.peer.ip())).or_insert((0, Reverse(*id))).0 += 1;
        }
        let Some((_, Reverse(oldest))) = sources.into_values().max() else {
            self.noticed = Some((now, newest));
            return Advice::Wait;
        };
        Advice::Close(oldest)
    }
}

/// A host with IPv6 has as many addresses as it wants, all in one network of 64 bits.
fn source(ip: IpAddr) -> IpAddr {
    match ip.to_canonical() {
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64).into(),
        v4 => v4,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;

    fn open(context: &mut Context, source: &str, count: usize) -> Vec<ExchangeId> {
        let peer = (source.parse::<IpAddr>().unwrap(), 7).into();
        (0..count).map(|_| context.add_stream(Purpose::Inbound, peer)).collect()
    }

    #[test]
    fn the_source_with_the_most_gives_up_its_oldest() {
        let mut context = Context::of(PoolConfig::lan(1));
        let mut unproven = UnprovenStreams::default();
        for member in open(&mut context, "10.0.0.1", 200) {
            context.streams.get_mut(&member).unwrap().idle_since = Some(Time::ZERO);
        }
        open(&mut context, "10.0.0.2", MAX / 2);
        let first = open(&mut context, "fd00::1", 1)[0];
        open(&mut context, "fd00::2", MAX / 2 - 1);
        assert_eq!(unproven.advise(&context, true), Advice::Ignore, "these may be large messages");
        open(&mut context, "fd00::3", 1);
        assert_eq!(unproven.advise(&context, true), Advice::Wait);

        context.advance(context.now() + URGENT);
        let new = open(&mut context, "10.0.0.3", MAX);
        assert_eq!(
            [true, false].map(|urgent| unproven.advise(&context, urgent)),
            [Advice::Close(first), Advice::Wait]
        );
        context.advance(context.now() + PATIENCE);
        assert_eq!(unproven.advise(&context, false), Advice::Close(first));

        // Once those are gone, the next ones get their time.
        context.streams.retain(|id, _| *id >= new[0]);
        open(&mut context, "10.0.0.3", 1);
        assert_eq!(unproven.advise(&context, false), Advice::Wait);
        context.advance(context.now() + PATIENCE);
        assert_eq!(unproven.advise(&context, false), Advice::Close(new[0]));
    }
}
