//! What a seed chooses: the pool, its network, and the few kinds of traffic and episodes that occur in it.

use std::time::Duration;

use gossip_core::internal::base::rng::Rng;

use crate::episodes::Episode;
use crate::traffic::Activity;

#[derive(Debug, Clone)]
pub struct Mix {
    pub size: usize,
    pub start_together: bool,
    pub joining: Joining,
    pub seed_list: SeedList,
    /// The list of seeds also has a host that never responds.
    pub has_silent_seed: bool,
    pub is_wan: bool,
    /// The share of hosts that are up to 80 ms away.
    pub far_hosts: f64,
    /// The share of packets that is lost all the time.
    pub loss: f64,
    /// The share of datagrams that arrive twice.
    pub duplication: f64,
    /// The programs on the second host neither write nor broadcast.
    pub has_reader: bool,
    pub is_encrypted: bool,
    pub has_map: bool,
    pub has_large_values: bool,
    /// Programs sometimes broadcast as fast as they can.
    pub has_floods: bool,
    /// Programs serve topics and call them.
    pub has_services: bool,
    pub is_compressed: bool,
    /// Each host's clock is ahead by up to this much.
    pub clock_error: Duration,
    pub activities: Vec<Activity>,
    pub episodes: Vec<Episode>,
    /// The longest time between two episodes.
    pub gap: Duration,
    /// Keys come and go for this long after the episodes.
    pub churn: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Joining {
    /// The setting `seeds`.
    Setting,
    /// The program passes the seeds to `add_seeds`.
    AddedSeeds,
    /// The program calls `join` until it has found another member.
    Call,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SeedList {
    /// The addresses of the first so many hosts.
    Addresses(usize),
    /// A DNS name for all hosts.
    Name,
}

pub const DAY: Duration = Duration::from_secs(24 * 3600);

impl Mix {
    pub fn choose(seed: u64, rng: &mut Rng) -> Self {
        let size = match rng.below(100) {
            0..20 => 2,
            20..45 => 3,
            45..92 => 4 + rng.below(4),
            92..99 => 8 + rng.below(9),
            _ => 17 + rng.below(34),
        };
        let activities = some_of(Activity::ALL, 4, rng);
        let kinds = some_of(Episode::RANDOM, 3, rng);
        let mut episodes = Vec::new();
        for _ in 0..=rng.below(4) {
            episodes.push(pick(&kinds, rng));
        }
        // Few other episodes make a node hear of the death of a member that it can reach.
        if seed % 20 == 7 {
            episodes.insert(0, Episode::DisputedDeath);
        }
        let has_services = seed % 7 < 3;
        // Few other episodes let a process take the place of a server that is still listed.
        if has_services && rng.chance(0.5) {
            episodes.push(Episode::UnnoticedRestart);
        }
        let has_name = size <= 16 && rng.chance(0.5);
        let is_wan = rng.chance(0.1);
        let mix = Self {
            size,
            start_together: rng.chance(0.5),
            joining: pick(
                &[Joining::Setting, Joining::Setting, Joining::AddedSeeds, Joining::Call, Joining::Call],
                rng,
            ),
            seed_list: if has_name {
                SeedList::Name
            } else {
                SeedList::Addresses(size.min(1 + rng.below(4)))
            },
            has_silent_seed: rng.chance(0.2),
            is_wan,
            far_hosts: if is_wan || rng.chance(0.25) { 0.4 } else { 0.0 },
            duplication: pick(&[0.0, 0.0, 0.0, 0.05], rng),
            has_reader: rng.chance(0.2),
            loss: pick(&[0.0, 0.0, 0.0, 0.02], rng),
            is_encrypted: rng.chance(0.25),
            has_map: activities.iter().any(|activity| activity.uses_map()),
            has_large_values: rng.chance(0.1),
            has_floods: size <= 3 && activities.contains(&Activity::Broadcasts) && rng.chance(0.4),
            has_services,
            is_compressed: rng.chance(0.25),
            clock_error: Duration::from_secs(pick(&[0, 0, 0, 2, 3600], rng)),
            activities,
            episodes,
            gap: Duration::from_secs(pick(&[1, 8, 40], rng)),
            churn: None,
        };
        // These runs cost as much as hundreds of others, so their share is fixed.
        match seed % 1000 {
            950 => mix.with_churn(DAY),
            50 | 350 | 650 => mix.with_churn(Duration::from_secs(2400)),
            _ => mix.fitted(),
        }
    }

    /// A pool without any traffic or trouble, for a scenario.
    pub fn plain() -> Self {
        Self {
            size: 2,
            start_together: true,
            joining: Joining::Setting,
            seed_list: SeedList::Addresses(2),
            has_silent_seed: false,
            is_wan: false,
            far_hosts: 0.0,
            loss: 0.0,
            duplication: 0.0,
            has_reader: false,
            is_encrypted: false,
            has_map: false,
            has_large_values: false,
            has_floods: false,
            has_services: false,
            is_compressed: false,
            clock_error: Duration::ZERO,
            activities: vec![Activity::Metadata],
            episodes: Vec::new(),
            gap: Duration::ZERO,
            churn: None,
        }
    }

    /// Adds what the episodes need, and keeps the expensive ones to small pools.
    pub fn fitted(mut self) -> Self {
        if self.episodes.contains(&Episode::NumberedKeys) {
            let first = self.episodes.iter().position(|&episode| episode == Episode::NumberedKeys);
            self.episodes.truncate(first.unwrap() + 1);
            self.size = 2;
            self.has_map = true;
            self.far_hosts = 1.0;
        }
        if self.episodes.contains(&Episode::LongCut) {
            self.size = self.size.min(4);
            self.has_floods = false;
            self.has_map = true;
        }
        self.has_map |= self.episodes.contains(&Episode::LeaveInTrouble);
        if self.episodes.contains(&Episode::ReaderOutlives) {
            self.has_reader = true;
        }
        if let SeedList::Addresses(count) = &mut self.seed_list {
            *count = self.size.min(*count);
        }
        self
    }

    fn with_churn(self, time: Duration) -> Self {
        Self {
            size: 2,
            has_reader: false,
            seed_list: SeedList::Name,
            has_map: true,
            has_large_values: false,
            activities: vec![Activity::SharedEntries],
            episodes: vec![Episode::Outage, Episode::RollingUpdate],
            churn: Some(time),
            ..self
        }
    }
}

pub fn pick<T: Copy>(items: &[T], rng: &mut Rng) -> T {
    items[rng.below(items.len())]
}

/// Between one and `most` of the items, in random order.
pub fn some_of<T: Copy>(items: &[T], most: usize, rng: &mut Rng) -> Vec<T> {
    let mut chosen = items.to_vec();
    rng.shuffle(&mut chosen);
    chosen.truncate(1 + rng.below(most));
    chosen
}
