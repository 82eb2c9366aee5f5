//! The health score (Lifeguard, section IV.A). A node whose probes fail, or that is suspected, is probably slow
//! itself. It probes more slowly until its probes succeed again.

use std::time::Duration;

/// 0 is healthy.
#[derive(Debug, Clone)]
pub struct Awareness {
    score: u32,
    bound: u32,
}

impl Awareness {
    /// The score stays below `bound`.
    pub fn new(bound: u32) -> Self {
        Self { score: 0, bound: bound.max(1) }
    }

    /// Changes the score by `delta`. True if that made a difference.
    pub fn apply(&mut self, delta: i32) -> bool {
        let before = self.score;
        self.score = before.saturating_add_signed(delta).min(self.bound - 1);
        self.score != before
    }

    /// The health score; 0 is healthy.
    pub fn score(&self) -> u32 {
        self.score
    }

    /// The highest possible score.
    pub fn max(&self) -> u32 {
        self.bound - 1
    }

    /// `timeout` stretched by the score: `timeout · (score + 1)`.
    pub fn scale(&self, timeout: Duration) -> Duration {
        timeout.saturating_mul(self.score + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swim::tests::vectors::load;

    #[test]
    fn the_score_moves_and_scales_as_in_go() {
        let vectors = load("math");
        let vector = vectors.iter().find(|vector| vector["type"] == "awareness").unwrap();
        let mut awareness = Awareness::new(vector["params"]["max"].as_u64().unwrap() as u32);
        let base = Duration::from_nanos(vector["params"]["base_ns"].as_u64().unwrap());

        for step in vector["expect"]["result"].as_array().unwrap() {
            awareness.apply(step["delta"].as_i64().unwrap() as i32);

            assert_eq!(u64::from(awareness.score()), step["score"].as_u64().unwrap());
            assert_eq!(awareness.scale(base).as_nanos(), u128::from(step["scaled_ns"].as_u64().unwrap()));
        }
    }
}
