//! Decides when datagrams may wait in the socket for a moment, so that more are read at once.
//!
//! A thread that keeps up with a flood wakes for every few datagrams, which costs more than handling them. Network
//! cards coalesce their interrupts for the same reason.

use std::time::Duration;

use crate::base::time::Time;

/// Datagrams wait only while they arrive at least this often. Senders that wait for replies seldom reach that rate,
/// and a pause that slows them below it is the last one.
const GAP_MAX: Duration = Duration::from_micros(5);

/// The rate is measured over this many datagrams. Fewer would mistake a burst for a flood.
const SAMPLE: u32 = 128;

/// The bounds of a pause. A shorter one costs more than it saves.
const PAUSE_MIN: Duration = Duration::from_micros(50);
const PAUSE_MAX: Duration = Duration::from_micros(250);

/// Linux charges a receive buffer for about this many bytes more than a datagram has, and rounds up to a power of two.
const OVERHEAD: usize = 512;

#[derive(Debug)]
pub(super) struct Coalescing {
    /// The part of the socket's receive buffer that a pause may fill.
    room: usize,
    /// The beginning of the sample, and its datagrams and their charge so far.
    since: Time,
    count: u32,
    charge: usize,
    pause: Option<Duration>,
}

impl Coalescing {
    /// `recv_buffer` is the socket's `SO_RCVBUF`.
    pub(super) fn new(recv_buffer: usize) -> Self {
        Self { room: recv_buffer / 4, since: Time::ZERO, count: 0, charge: 0, pause: None }
    }

    /// A datagram of `len` bytes was read at `now`.
    pub(super) fn on_datagram(&mut self, now: Time, len: usize) {
        self.count += 1;
        self.charge += 2 * (len + OVERHEAD);
        if self.count < SAMPLE {
            return;
        }
        let took = now.since(self.since);
        self.pause = None;
        if took <= GAP_MAX * SAMPLE {
            // Datagrams that have waited are read faster than they came, which only makes the pause shorter.
            let until_full = took.mul_f64(self.room as f64 / self.charge as f64);
            self.pause = Some(until_full.min(PAUSE_MAX)).filter(|pause| *pause >= PAUSE_MIN);
        }
        self.since = now;
        self.count = 0;
        self.charge = 0;
    }

    pub(super) fn is_flood(&self) -> bool {
        self.pause.is_some()
    }

    /// The system has no timer for such short pauses.
    pub(super) fn turn_off(&mut self) {
        *self = Self::new(0);
    }

    /// How long to wait before the empty socket is read again; `None` to wait for the next datagram instead.
    pub(super) fn pause(&mut self, now: Time) -> Option<Duration> {
        if now.since(self.since) > GAP_MAX * SAMPLE {
            self.pause = None;
        }
        self.pause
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
        assert_eq!(coalescing.pause(now + 3 * PAUSE_MAX), None);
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
