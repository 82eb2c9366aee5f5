//! Decides when datagrams may wait in the socket for a moment, so that more are read at once.
//!
//! A thread that keeps up with a flood wakes for every few datagrams, which costs more than handling them. Network
//! cards coalesce their interrupts for the same reason.

use std::time::Duration;

use crate::base::time::Time;

/// A flood begins with this many datagrams that arrive at most this far apart, on average.
const SAMPLE: u32 = 128;
const GAP_AT_FIRST: Duration = Duration::from_micros(5);

/// It ends with the first pause in which they arrive further apart than this.
const GAP_MAX: Duration = Duration::from_micros(8);

/// If a flood ends within this many pauses, its senders probably wait for replies, and pauses slow them down. Pauses
/// are then disabled for a while.
const FEW_PAUSES: u32 = 2;
const DISABLED_FOR: Duration = Duration::from_millis(20);

/// The bounds of a pause. A shorter one costs more than it saves.
const PAUSE_MIN: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_micros(250);

/// Linux charges a receive buffer for about this many bytes more than a datagram has, and rounds up to a power of two.
const OVERHEAD: usize = 512;

#[derive(Debug)]
pub(in crate::net) struct Coalescing {
    /// The part of the socket's receive buffer that a pause may fill.
    room: usize,
    sample: Sample,
    /// The number of pauses in this flood; `None` without one.
    pauses: Option<u32>,
    disabled_until: Time,
}

/// The datagrams since a certain time, and the bytes of the receive buffer that they used.
#[derive(Debug, Default)]
struct Sample {
    since: Time,
    count: u32,
    charge: usize,
}

impl Coalescing {
    /// `recv_buffer` is the socket's `SO_RCVBUF`.
    pub(in crate::net) fn new(recv_buffer: usize) -> Self {
        Self { room: recv_buffer / 4, sample: Sample::default(), pauses: None, disabled_until: Time::ZERO }
    }

    /// A datagram of `len` bytes was read at `now`.
    pub(in crate::net) fn on_datagram(&mut self, now: Time, len: usize) {
        self.sample.count = self.sample.count.saturating_add(1);
        self.sample.charge = self.sample.charge.saturating_add(2 * (len + OVERHEAD));
        if self.pauses.is_some() || self.sample.count < SAMPLE {
            return;
        }
        if now >= self.disabled_until && self.pause_for_sample(now, GAP_AT_FIRST).is_some() {
            self.pauses = Some(0);
        } else {
            self.sample = Sample { since: now, ..Sample::default() };
        }
    }

    pub(in crate::net) fn is_flood(&self) -> bool {
        self.pauses.is_some()
    }

    /// The system has no timer for such short pauses.
    pub(in crate::net) fn turn_off(&mut self) {
        *self = Self::new(0);
    }

    /// How long to wait before the empty socket is read again; `None` to wait for the next datagram instead.
    pub(in crate::net) fn pause(&mut self, now: Time) -> Option<Duration> {
        let pauses = self.pauses.take()?;
        let pause = self.pause_for_sample(now, GAP_MAX);
        self.sample = Sample { since: now, ..Sample::default() };
        if pause.is_some() {
            self.pauses = Some(pauses.saturating_add(1));
        } else if pauses <= FEW_PAUSES {
            self.disabled_until = now + DISABLED_FOR;
        }
        pause
    }

    /// The pause that suits the rate of the sample, unless its datagrams were further than `gap` apart.
    fn pause_for_sample(&self, now: Time, gap: Duration) -> Option<Duration> {
        let Sample { since, count, charge } = self.sample;
        let took = now.since(since);
        if count == 0 || took > gap * count {
            return None;
        }
        let until_full = took.mul_f64(self.room as f64 / charge as f64);
        (until_full >= PAUSE_MIN).then_some(until_full.min(PAUSE_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const US: Duration = Duration::from_micros(1);

    /// Linux's default limit, as `SO_RCVBUF` reports it.
    const USUAL: usize = 425_984;

    /// The state and the time after `count` datagrams of `len` bytes, `gap` apart.
    fn after(recv_buffer: usize, count: u32, len: usize, gap: Duration) -> (Coalescing, Time) {
        let mut coalescing = Coalescing::new(recv_buffer);
        let mut now = Time::ZERO + Duration::from_secs(1);
        for _ in 0..count {
            now += gap;
            coalescing.on_datagram(now, len);
        }
        (coalescing, now)
    }

    #[test]
    fn only_a_flood_waits_and_only_while_it_lasts() {
        for (count, gap) in [(SAMPLE, US), (10_000, 6 * US)] {
            let (mut coalescing, now) = after(8 << 20, count, 200, gap);
            assert_eq!(coalescing.pause(now), None, "{count} datagrams, {gap:?} apart");
        }
        let (mut coalescing, now) = after(8 << 20, 10_000, 200, 3 * US);

        assert_eq!(coalescing.pause(now), Some(PAUSE_MAX));
        assert_eq!(coalescing.pause(now + PAUSE_MAX), None);
    }

    #[test]
    fn senders_that_wait_for_replies_are_seldom_delayed() {
        let (mut coalescing, mut now) = after(8 << 20, 0, 0, US);
        let end = now + Duration::from_secs(1);
        let mut paused = Duration::ZERO;

        while now < end {
            for _ in 0..16 {
                now += 3 * US;
                coalescing.on_datagram(now, 100);
            }
            let pause = coalescing.pause(now).unwrap_or_default();
            now += pause;
            paused += pause;
        }

        assert!(!paused.is_zero() && paused < Duration::from_millis(20), "{paused:?}");
    }

    #[test]
    fn a_pause_fills_at_most_a_quarter_of_the_receive_buffer() {
        for (recv_buffer, len, waits) in
            [(USUAL, 200, true), (USUAL, 1400, true), (USUAL, 9000, false), (8192, 200, false)]
        {
            let (mut coalescing, now) = after(recv_buffer, 10_000, len, 2 * US);

            let arriving = coalescing.pause(now).map_or(0, |pause| pause.as_micros() as usize / 2);

            assert_eq!(arriving > 0, waits, "{len} bytes into {recv_buffer}");
            assert!(arriving * (len + OVERHEAD).next_power_of_two() <= recv_buffer / 4);
        }
    }
}
