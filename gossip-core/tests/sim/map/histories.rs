//! Ordinary histories of a cluster whose nodes have files, and what they lose or bring back. The seed chooses the order
//! of the starts, the length of a stop, and how a node ends.
//!
//! Nodes are named by letters. Capitals have no file, and so forget the deletions that no member has missed.
//! `reconnect_timeout` is a
//! minute instead of a day, so that minutes can stand for a week while nodes run.

use std::collections::{BTreeMap, BTreeSet};

use gossip_core::sim::fabric::RuleGuard;
use gossip_core::{State, Time};

use super::*;
use crate::for_each_seed;

const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// By then, a node without a file has forgotten a deletion.
const WEEK: Duration = Duration::from_secs(200);

/// `map_size`, in entries.
const SIZE: usize = 64;

/// Keys whose latest value is missing on a node, and keys that a node has although they were deleted.
type Harm = (usize, usize);
const NO_HARM: Harm = (0, 0);

struct Cluster<'a> {
    world: &'a mut World,
    hosts: BTreeMap<char, HostId>,
    /// Only nodes of the same network reach each other.
    networks: BTreeMap<char, usize>,
    partition: Option<RuleGuard>,
    /// The last write of each key, and its expiry.
    truth: BTreeMap<String, (Option<Vec<u8>>, Time)>,
}

impl<'a> Cluster<'a> {
    /// Starts the `running` nodes with nine flags, and two entries with a TTL, of which one has replaced a permanent
    /// value. The `later` ones have never run.
    fn new(world: &'a mut World, running: &str, later: &str) -> Self {
        let names: Vec<_> = running.chars().chain(later.chars()).collect();
        let mut hosts = BTreeMap::new();
        for name in &names {
            let config = PoolConfig {
                map_size: SIZE * 225,
                seeds: (1..=names.len()).map(|number| format!("10.0.0.{number}")).collect(),
                reconnect_interval: SECOND * 5,
                reconnect_timeout: MINUTE,
                ..if name.is_lowercase() { with_file() } else { config() }
            };
            let host = world.spawn(1, &config)[0];
            world.crash(host);
            hosts.insert(*name, host);
        }
        let networks = names.iter().map(|name| (*name, 0)).collect();
        let mut cluster = Self { world, hosts, networks, partition: None, truth: BTreeMap::new() };
        cluster.start(running);
        (0..9).for_each(|number| cluster.put(names[0], &format!("flag{number}"), None));
        for (key, ttl) in [("offer", Some(DAY * 365)), ("trial", None), ("trial", Some(DAY * 365))] {
            cluster.put(names[0], key, ttl);
        }
        cluster.world.run_for(SECOND * 2);
        cluster
    }

    /// The nodes `gone` have missed two edits, of which one is a week old.
    fn scaled_down(world: &'a mut World, names: &str, gone: &str) -> Self {
        let (mut cluster, first) = (Self::new(world, names, ""), names.chars().next().unwrap());
        cluster.stop(gone);
        cluster.edit(first, 0);
        cluster.wait(WEEK);
        cluster.edit(first, 1);
        cluster
    }

    fn running(&self) -> String {
        self.hosts.iter().filter(|(_, host)| self.world.is_up(**host)).map(|(name, _)| name).collect()
    }

    /// The other running nodes that `name` can reach.
    fn peers(&self, name: char) -> Vec<char> {
        self.running()
            .chars()
            .filter(|other| *other != name && self.networks[other] == self.networks[&name])
            .collect()
    }

    /// Waits until the nodes that can reach each other are members, and have had the time to compare their maps.
    fn settle(&mut self) {
        let of = |name| self.peers(name).into_iter().map(move |peer| (name, peer));
        let pairs: Vec<_> = self
            .running()
            .chars()
            .flat_map(of)
            .map(|(one, other)| (self.hosts[&one], self.hosts[&other]))
            .collect();
        self.world.run_for(SECOND);
        self.world.run_until(MINUTE * 2, |world| {
            pairs.iter().all(|(one, other)| world.state(*one, *other) == Some(State::Alive))
        });
        self.world.run_for(SECOND * 5);
    }

    fn start(&mut self, names: &str) {
        names.chars().for_each(|name| self.world.restart(self.hosts[&name]));
        self.settle();
    }

    /// Starts the nodes in a random order, in which some start together.
    fn start_in_any_order(&mut self, names: &str) {
        let mut names: Vec<_> = names.chars().collect();
        self.world.rng().shuffle(&mut names);
        while !names.is_empty() {
            let together =
                if self.world.rng().chance(0.6) { 1 } else { 1 + self.world.rng().below(names.len()) };
            self.start(&names.drain(..together).collect::<String>());
        }
    }

    fn stop(&mut self, names: &str) {
        let hosts: Vec<_> =
            names.chars().map(|name| self.hosts[&name]).filter(|it| self.world.is_up(*it)).collect();
        let end = match self.world.rng().below(3) {
            0 => {
                let leaves: Vec<_> =
                    hosts.iter().map(|&host| (host, self.world.leave_within(host, SECOND * 5))).collect();
                self.world.run_until(SECOND * 6, |world| {
                    leaves.iter().all(|(host, it)| world.outcome(*host, *it).is_some())
                });
                World::kill
            }
            1 => {
                self.world.run_for(SECOND * 2);
                World::power_off
            }
            _ => World::shut_down,
        };
        hosts.into_iter().for_each(|host| end(self.world, host));
    }

    /// Stops all nodes for a minute, a weekend or a month.
    fn stop_all(&mut self) {
        self.stop(&self.running());
        let stop = [MINUTE, DAY * 3, DAY * 30][self.world.rng().below(3)];
        self.wait(stop);
    }

    fn cold_start(&mut self, names: &str) {
        self.stop_all();
        self.start_in_any_order(names);
    }

    fn wait(&mut self, time: Duration) {
        self.world.run_for(if self.running().is_empty() { time } else { time.min(WEEK) });
    }

    fn set_network(&mut self, name: char, network: usize) {
        self.networks.insert(name, network);
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        self.networks
            .iter()
            .for_each(|(name, network)| groups.entry(network).or_default().push(self.hosts[name]));
        self.partition = Some(self.world.partition(&groups.values().map(Vec::as_slice).collect::<Vec<_>>()));
    }

    fn file(&self, name: char) -> Option<Vec<u8>> {
        self.world.map_file(self.hosts[&name]).map(<[u8]>::to_vec)
    }

    fn set_file(&mut self, name: char, file: Option<Vec<u8>>) {
        self.world.set_map_file(self.hosts[&name], file);
    }

    fn set_clock_error(&mut self, name: char, years: i64) {
        self.world.set_clock_error(self.hosts[&name], years * YEAR);
    }

    fn put(&mut self, name: char, key: &str, ttl: Option<Duration>) {
        let now = self.world.now();
        let value = now.as_nanos().to_be_bytes().to_vec();
        self.world.put(self.hosts[&name], key, &value, Put { own: false, ttl }).unwrap();
        self.truth.insert(key.to_owned(), (Some(value), ttl.map_or(Time::FAR, |ttl| now + ttl)));
        self.world.run_for(SECOND / 10);
    }

    fn delete(&mut self, name: char, key: &str) {
        self.world.remove(self.hosts[&name], key, false).unwrap();
        self.truth.insert(key.to_owned(), (None, Time::FAR));
        self.world.run_for(SECOND / 10);
    }

    /// Adds one flag, changes one and deletes one.
    fn edit(&mut self, name: char, turn: usize) {
        self.put(name, &format!("added{turn}"), None);
        self.put(name, &format!("flag{}", 2 * turn), None);
        self.delete(name, &format!("flag{}", 2 * turn + 1));
    }

    fn harm(mut self) -> Harm {
        self.settle();
        let (world, running) = (&*self.world, self.running());
        let hosts: Vec<_> = running.chars().map(|name| self.hosts[&name]).collect();
        let present = hosts.iter().flat_map(|&host| map(world, host).entries("").map(MapEntry::key));
        let keys: BTreeSet<_> = present.chain(self.truth.keys().map(String::as_str)).collect();
        let wanted =
            |key: &str| self.truth.get(key).filter(|it| it.1 > world.now()).and_then(|it| it.0.as_deref());
        let wrong = keys.into_iter().filter(|key| !all_have(world, &hosts, key, wanted(key)));
        let (lost, returned): (Vec<_>, Vec<_>) = wrong.partition(|key| wanted(key).is_some());
        println!("lost {lost:?}, returned {returned:?}");
        (lost.len(), returned.len())
    }
}

/// Each history is a test, and says what harm it does. Those that do harm are limits that the manual lists.
macro_rules! histories {
    ($($name:ident: $harm:pat = $history:expr;)+) => {$(
        #[test]
        #[ignore = "slow"]
        fn $name() {
            let history: fn(&mut World) -> Cluster<'_> = $history;
            for_each_seed(10, |world| {
                let harm = history(world).harm();
                assert!(matches!(harm, $harm), "{harm:?}");
            });
        }
    )+};
}

histories! {
    all_nodes_stop: NO_HARM = |world| {
        let names = ["a", "abc", "abc"][world.rng().below(3)];
        let mut cluster = Cluster::new(world, names, "");
        cluster.edit('a', 0);
        cluster.cold_start(names);
        cluster
    };
    the_nodes_stop_one_after_another: NO_HARM = |world| {
        let gap = [SECOND * 10, WEEK][world.rng().below(2)];
        let mut cluster = Cluster::new(world, "abc", "");
        for (turn, name) in ["c", "b"].into_iter().enumerate() {
            cluster.stop(name);
            cluster.edit('a', turn);
            cluster.wait(gap);
        }
        cluster.cold_start("abc");
        cluster
    };
    outdated_nodes_join_a_running_pool: NO_HARM = |world| {
        let mut cluster = Cluster::scaled_down(world, "abcde", "de");
        cluster.start_in_any_order("de");
        cluster
    };
    outdated_nodes_take_part_in_a_cold_start: NO_HARM = |world| {
        let mut cluster = Cluster::scaled_down(world, "abcde", "de");
        cluster.cold_start("abcde");
        cluster
    };
    a_new_node_starts_first_and_writes_a_heartbeat: NO_HARM = |world| {
        let mut cluster = Cluster::new(world, "abc", "n");
        cluster.stop_all();
        cluster.start("n");
        cluster.put('n', "beat", Some(MINUTE * 60));
        cluster.start_in_any_order("abc");
        cluster
    };
    one_node_serves_for_a_week_while_its_seeds_are_down: NO_HARM = |world| {
        let (first, others) = [('a', "bc"), ('c', "ab")][world.rng().below(2)];
        let mut cluster = Cluster::scaled_down(world, "abc", "c");
        cluster.cold_start(&first.to_string());
        cluster.edit(first, 2);
        cluster.wait(WEEK);
        cluster.start_in_any_order(others);
        cluster
    };
    a_node_is_cut_off_for_a_week: NO_HARM = |world| {
        let restarts = world.rng().chance(0.5);
        let mut cluster = Cluster::new(world, "abc", "");
        cluster.set_network('c', 1);
        cluster.edit('a', 0);
        cluster.edit('c', 1);
        cluster.wait(WEEK);
        cluster.set_network('c', 0);
        if restarts {
            cluster.stop("c");
            cluster.start("c");
        }
        cluster
    };
    an_update_with_a_wrong_label_or_seed_is_undone: NO_HARM = |world| {
        let networks = [[1, 1, 1], [1, 2, 3]][world.rng().below(2)];
        let mut cluster = Cluster::new(world, "abc", "");
        for (turn, (name, network)) in "abc".chars().zip(networks).enumerate() {
            cluster.stop(&name.to_string());
            cluster.set_network(name, network);
            cluster.start(&name.to_string());
            cluster.edit(name, turn);
        }
        cluster.wait(WEEK);
        for name in "abc".chars() {
            cluster.stop(&name.to_string());
            cluster.set_network(name, 0);
            cluster.start(&name.to_string());
        }
        cluster
    };
    a_node_gets_an_old_backup: NO_HARM = |world| {
        let stopped = ["c", "abc"][world.rng().below(2)];
        let mut cluster = Cluster::new(world, "abc", "");
        let backup = cluster.file('c');
        cluster.edit('a', 0);
        cluster.wait(WEEK);
        cluster.stop(stopped);
        cluster.set_file('c', backup);
        cluster.start_in_any_order(stopped);
        cluster
    };
    one_clock_says_1970_at_the_start: NO_HARM = |world| with_wrong_clock(world, -56);
    a_power_cut_hits_a_node_whose_members_survive: NO_HARM = |world| power_cut(world, "abc");
    a_file_runs_beside_a_node_without_one: NO_HARM = |world| {
        let (deleter, is_cold) = (['a', 'X'][world.rng().below(2)], world.rng().chance(0.7));
        let mut cluster = Cluster::new(world, "abX", "");
        cluster.stop("b");
        cluster.edit(deleter, 0);
        cluster.wait(WEEK);
        if is_cold { cluster.cold_start("abX") } else { cluster.start("b") }
        cluster
    };
    volumes_are_replaced_while_a_node_is_away: NO_HARM = |world| {
        let mut cluster = Cluster::scaled_down(world, "abcX", "c");
        cluster.wait(WEEK);
        for name in "ab".chars() {
            cluster.stop(&name.to_string());
            cluster.set_file(name, None);
            cluster.start(&name.to_string());
        }
        cluster.start("c");
        cluster
    };
    a_cache_deletes_more_than_fits_while_a_node_is_away: NO_HARM = |world| churn(world, Some(MINUTE * 60));

    limit_a_new_node_starts_first_and_writes_a_default: (1, 0) = |world| {
        let mut cluster = Cluster::new(world, "abc", "n");
        cluster.stop_all();
        cluster.start("n");
        cluster.world.put(cluster.hosts[&'n'], "flag0", b"default", SHARED).unwrap();
        cluster.start_in_any_order("abc");
        cluster
    };
    limit_a_power_cut_hits_the_only_node_during_a_save: (1, 0) = |world| power_cut(world, "a");
    limit_the_file_of_another_cluster_merges: (2, 1) = |world| {
        let mut cluster = Cluster::new(world, "abc", "n");
        let truth = cluster.truth.clone();
        cluster.set_network('n', 1);
        cluster.start("n");
        cluster.edit('n', 0);
        cluster.stop("n");
        cluster.truth = truth;
        cluster.set_network('n', 0);
        cluster.start("n");
        cluster
    };
    limit_one_clock_is_ten_years_ahead_at_the_start: (0..=2, 0) = |world| with_wrong_clock(world, 10);
    limit_an_outdated_node_writes_alone_in_1970: (2, 0) = |world| {
        let mut cluster = Cluster::scaled_down(world, "abc", "c");
        cluster.set_clock_error('c', -56);
        cluster.cold_start("c");
        cluster.put('c', "flag0", None);
        cluster.put('c', "flag1", None);
        cluster.start("ab");
        cluster
    };
    a_node_without_a_file_writes_over_a_deletion_from_the_future: NO_HARM = |world| {
        let mut cluster = Cluster::new(world, "abX", "");
        cluster.set_clock_error('a', 1);
        cluster.delete('a', "flag0");
        cluster.set_clock_error('a', 0);
        cluster.wait(WEEK);
        cluster.put('X', "flag0", None);
        cluster
    };
    only_a_node_without_a_file_runs_for_a_week: NO_HARM = |world| {
        let mut cluster = Cluster::scaled_down(world, "Xab", "ab");
        cluster.start("ab");
        cluster
    };
    limit_more_permanent_entries_are_deleted_than_fit: (0, 0..=1) = |world| churn(world, None);
}

fn with_wrong_clock(world: &mut World, years: i64) -> Cluster<'_> {
    let wrong = ['a', 'c'][world.rng().below(2)];
    let mut cluster = Cluster::scaled_down(world, "abc", "c");
    cluster.stop_all();
    cluster.set_clock_error(wrong, years);
    cluster.start_in_any_order("abc");
    cluster
}

/// The power of `a` fails 5 ms after a write, in the middle of the save.
fn power_cut<'a>(world: &'a mut World, names: &str) -> Cluster<'a> {
    let mut cluster = Cluster::new(world, names, "");
    let host = cluster.hosts[&'a'];
    cluster.world.after(SECOND / 200, move |world| world.power_off(host));
    cluster.put('a', "last", None);
    cluster.start("a");
    cluster
}

/// While `c` is away, twice as many entries are deleted as `map_size` holds.
fn churn(world: &mut World, ttl: Option<Duration>) -> Cluster<'_> {
    let restarted = ["", "b"][world.rng().below(2)];
    let mut cluster = Cluster::new(world, "abc", "");
    cluster.stop("c");
    cluster.edit('a', 0);
    for day in 0..8 {
        let keys: Vec<_> = (0..SIZE / 4).map(|number| format!("session{day}/{number}")).collect();
        keys.iter().for_each(|key| cluster.put('a', key, ttl));
        cluster.stop(restarted);
        cluster.start(restarted);
        keys.iter().for_each(|key| cluster.delete('a', key));
        cluster.wait(MINUTE);
    }
    cluster.start("c");
    cluster
}

/// Forty steps. A file is deleted or replaced by its backup only while another node is in reach.
#[test]
#[ignore = "slow"]
fn random_histories_lose_nothing_and_bring_nothing_back() {
    for_each_seed(50, |world| {
        let mut cluster = Cluster::new(world, "abcde", "");
        let mut backups = BTreeMap::new();
        for step in 1..=40 {
            let rng = cluster.world.rng();
            let (name, key) = (char::from(b"abcde"[rng.below(5)]), format!("flag{}", rng.below(12)));
            let time = [SECOND, SECOND * 10, SECOND * 10, DAY * 3, DAY * 30][rng.below(5)];
            let (kind, host) = (b"pppddssswwwmbrx"[rng.below(15)], cluster.hosts[&name]);
            match kind {
                b'w' => cluster.wait(time),
                _ if !cluster.world.is_up(host) => cluster.start(&name.to_string()),
                b'p' => cluster.put(name, &key, None),
                b'd' if value(cluster.world, host, &key).is_some() => cluster.delete(name, &key),
                b's' => cluster.stop(&name.to_string()),
                b'x' => cluster.stop("abcde"),
                b'm' => {
                    cluster.set_network(name, if cluster.networks[&name] == 0 { step } else { 0 });
                    cluster.settle();
                }
                b'b' => _ = backups.insert(name, cluster.file(name)),
                b'r' if !cluster.peers(name).is_empty() => {
                    cluster.stop(&name.to_string());
                    cluster.set_file(name, backups.get(&name).cloned().flatten());
                }
                _ => {}
            }
        }
        let running = cluster.running();
        "abcde".chars().for_each(|name| cluster.set_network(name, 0));
        cluster.start_in_any_order(&"abcde".replace(|name| running.contains(name), ""));

        assert_eq!(cluster.harm(), NO_HARM);
    });
}
