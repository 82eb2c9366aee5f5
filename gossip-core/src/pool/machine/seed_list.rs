//! The seeds of a running pool.

use std::collections::VecDeque;

use crate::pool::api::settings::ADDED_SEEDS_MAX;

/// The configured seeds, and those that the application has added.
#[derive(Debug)]
pub(super) struct SeedList {
    configured: Vec<String>,
    /// The latest is last.
    added: VecDeque<String>,
}

impl SeedList {
    pub(super) fn new(configured: Vec<String>) -> Self {
        Self { configured, added: VecDeque::new() }
    }

    pub(super) fn add(&mut self, seeds: Vec<String>) {
        for seed in seeds {
            if self.configured.contains(&seed) {
                continue;
            }
            self.added.retain(|known| *known != seed);
            self.added.push_back(seed);
            if self.added.len() > ADDED_SEEDS_MAX {
                self.added.pop_front();
            }
        }
    }

    /// All seeds, the configured ones first.
    pub(super) fn all(&self) -> Vec<String> {
        self.configured.iter().chain(&self.added).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_seeds_are_kept_after_the_configured_ones() {
        let mut seeds = SeedList::new(vec!["c".into()]);
        let numbers = |from: usize, to: usize| (from..to).map(|number| number.to_string());

        seeds.add(vec!["a".into(), "c".into(), "b".into()]);
        assert_eq!(seeds.all(), ["c", "a", "b"]);
        seeds.add(vec!["a".into()]);
        assert_eq!(seeds.all(), ["c", "b", "a"]);
        seeds.add(numbers(0, ADDED_SEEDS_MAX + 3).collect());

        assert!(
            seeds.all().into_iter().eq(["c".to_owned()].into_iter().chain(numbers(3, ADDED_SEEDS_MAX + 3)))
        );
    }
}
