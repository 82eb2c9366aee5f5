//! Checks whether a path carries full TCP segments.
//!
//! A path with a smaller MTU than its ends may drop them without reporting it (RFC 2923, section 2.1). Connections then
//! open, and short messages pass. Each direction gets up to three pings, each on its own connection:
//!
//! 1. A full one. On a healthy path, that is all.
//! 2. If the ack is late, another full one, so that a few lost packets cause no alarm.
//! 3. Right after that, a short one. It shows that the peer still responds, and how slow the path is.

use std::time::Duration;

use crate::base::addr::Target;
use crate::base::ids::ExchangeId;
use crate::base::time::{Span, Time};
use crate::pool::api::diagnosis::{Check, CheckKind, CheckResult};
use crate::pool::context::{Context, Purpose};
use crate::pool::exchange::{Opening, PaddingNews};
use crate::wire::padding::Padded;

/// The padding of the short ping, in bytes. It fits TCP's default segment of 536 bytes.
const SHORT: u16 = 400;

/// How long the first ping waits before the second one is sent.
const HEAD_START: Duration = Duration::from_millis(300);

/// The shortest silence that counts. Linux sends a segment three times by then on a LAN, and a peer with the preset
/// `local` hasn't closed the connection yet.
const SILENCE_MIN: Duration = Duration::from_millis(750);

/// The shortest silence in round trips. TCP repeats a first segment after three (RFC 6298, section 2.2).
const ROUND_TRIPS: u32 = 6;

/// The check of one direction.
#[derive(Debug)]
pub(super) struct SegmentCheck {
    padded: Padded,
    pings: Vec<PaddedPing>,
}

#[derive(Debug)]
struct PaddedPing {
    id: ExchangeId,
    /// The padding, in bytes. It is known once the ping is sent.
    len: u16,
    sent: Option<Time>,
    ended: Option<Time>,
    /// The length of the ack's payload, if the ack has arrived.
    ack_len: Option<usize>,
}

impl PaddedPing {
    fn waited(&self, now: Time) -> Duration {
        self.sent.map_or(Duration::ZERO, |sent| self.ended.unwrap_or(now).since(sent))
    }
}

impl SegmentCheck {
    pub(super) fn both_directions() -> Vec<Self> {
        [Padded::Ping, Padded::Ack].map(|padded| Self { padded, pings: Vec::new() }).into()
    }

    /// When the next ping must be sent.
    pub(super) fn due(&self) -> Option<Time> {
        match &self.pings[..] {
            [] => Some(Time::ZERO),
            _ if self.is_over() => None,
            [first] => Some(first.sent? + HEAD_START),
            [_, second] => second.sent,
            _ => None,
        }
    }

    /// Sends the next ping if it is due.
    pub(super) fn advance(&mut self, context: &mut Context, to: &Target, deadline: Time) {
        if self.due().is_some_and(|due| due <= context.now()) {
            let len = (self.pings.len() == 2).then_some(SHORT);
            let opening = Opening::PaddedPing { seq: context.swim.fresh_seq(), padded: self.padded, len };
            let id = context.open(Purpose::Doctor, to.clone(), opening, deadline);
            self.pings.push(PaddedPing { id, len: 0, sent: None, ended: None, ack_len: None });
        }
    }

    pub(super) fn on_news(&mut self, now: Time, id: ExchangeId, news: PaddingNews) {
        let Some(ping) = self.ping(id) else { return };
        match news {
            PaddingNews::Sent(len) => (ping.sent, ping.len) = (Some(now), len),
            PaddingNews::Acked(len) => ping.ack_len = Some(len),
        }
    }

    pub(super) fn on_end(&mut self, now: Time, id: ExchangeId) {
        if let Some(ping) = self.ping(id) {
            ping.ended = Some(now);
        }
    }

    fn ping(&mut self, id: ExchangeId) -> Option<&mut PaddedPing> {
        self.pings.iter_mut().find(|ping| ping.id == id)
    }

    /// A full ping that has ended with an ack.
    fn answered(&self) -> Option<&PaddedPing> {
        self.pings.iter().take(2).find(|ping| ping.ack_len.is_some() && ping.ended.is_some())
    }

    pub(super) fn is_over(&self) -> bool {
        self.answered().is_some() || self.pings.iter().all(|ping| ping.ended.is_some())
    }

    pub(super) fn stop(&self, context: &mut Context) {
        for ping in &self.pings {
            context.close(ping.id);
        }
    }

    /// Whether both full pings have had the time to be repeated, and to be sent twice at the speed of the short one.
    fn has_waited_enough(&self, now: Time, round_trip: Duration) -> bool {
        let [first, second, short] = &self.pings[..] else { return false };
        // Only the time beyond the round trip grows with the size.
        let sending = short.waited(now).saturating_sub(round_trip) * u32::from(first.len) / u32::from(SHORT);
        let needed = SILENCE_MIN.max(round_trip * ROUND_TRIPS + sending * 2);
        short.ack_len.is_some() && first.waited(now).min(second.waited(now)) >= needed
    }

    /// `round_trip` is the shortest one of a small packet.
    pub(super) fn result(&self, now: Time, round_trip: Duration) -> Check {
        use CheckResult::{Failed, Passed, Unknown};

        let (kind, message) = match self.padded {
            Padded::Ping => (CheckKind::MtuOut, "ping"),
            Padded::Ack => (CheckKind::MtuIn, "response"),
        };
        let check = |result, detail| Check { kind, result, took: None, os_errno: None, detail };
        let is_unpadded = |ping: &PaddedPing| ping.ack_len.is_some_and(|len| len < ping.len.into());
        if self.padded == Padded::Ack && self.pings.iter().any(is_unpadded) {
            return check(
                Unknown,
                "it cannot be asked for a full tcp segment; run a doctor of this version on its host".into(),
            );
        }
        if let Some(ping) = self.answered() {
            let detail = format!("a tcp {message} of {} bytes got through", ping.len);
            return Check { took: Some(ping.waited(now)), ..check(Passed, detail) };
        }
        let Some(first) = self.pings.first().filter(|first| first.sent.is_some()) else {
            return check(Unknown, "no connection was made for this check".into());
        };
        let silence =
            format!("no tcp {message} of {} bytes got through in {}", first.len, Span(first.waited(now)));
        if self.has_waited_enough(now, round_trip) {
            check(Failed, format!("{silence}, but one of {SHORT} bytes did"))
        } else {
            check(Unknown, format!("{silence}: the path is slow, or its mtu is small; try a longer timeout"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result after two jumbo frames got no ack in 3.5 s. The simulator has no jumbo frames.
    fn result(round_trip: u64, short_took: u64) -> CheckResult {
        let at = |millis| Time::ZERO + Duration::from_millis(millis);
        let ping = |len, ended: Option<u64>| PaddedPing {
            id: ExchangeId(0),
            len,
            sent: Some(Time::ZERO),
            ended: ended.map(at),
            ack_len: ended.map(|_| 0),
        };
        let pings = vec![ping(8949, None), ping(8949, None), ping(SHORT, Some(short_took))];
        SegmentCheck { padded: Padded::Ping, pings }
            .result(at(3500), Duration::from_millis(round_trip))
            .result
    }

    #[test]
    fn a_distant_path_is_not_mistaken_for_a_slow_one() {
        assert_eq!(result(150, 160), CheckResult::Failed);
        assert_eq!(result(400, 410), CheckResult::Failed);
        assert_eq!(result(20, 160), CheckResult::Unknown);
    }
}
