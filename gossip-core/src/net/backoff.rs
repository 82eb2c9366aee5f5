//! Delays after errors that are likely to repeat.

use std::time::Duration;

/// A delay that begins at 5 ms, doubles up to 1 s, and is reset by a success, as in Go (`tcpListen`).
#[derive(Debug, Default)]
pub(super) struct Backoff(Duration);

impl Backoff {
    const FIRST: Duration = Duration::from_millis(5);
    pub(super) const LONGEST: Duration = Duration::from_secs(1);

    pub(super) fn pause(&mut self) -> Duration {
        self.0 = (self.0 * 2).clamp(Self::FIRST, Self::LONGEST);
        self.0
    }

    pub(super) fn reset(&mut self) {
        self.0 = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_a_second_and_start_over_after_success() {
        let mut backoff = Backoff::default();

        let pauses: Vec<_> = (0..10).map(|_| backoff.pause().as_millis()).collect();
        backoff.reset();

        assert_eq!(pauses, [5, 10, 20, 40, 80, 160, 320, 640, 1000, 1000]);
        assert_eq!(backoff.pause(), Backoff::FIRST);
    }
}
