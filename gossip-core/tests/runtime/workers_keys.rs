//! A worker takes the key from its file only if a rotation has locked it out. The test writes the file, as the other workers
//! of its host would.

#![cfg(target_os = "linux")]

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use gossip_core::{ConnectedPool, Key, Keyring, Pool, PoolConfig};

use super::map_file::Folder;
use super::support::*;
use super::workers::Host;

/// The byte that each key repeats, and its base64.
type TestKey = (u8, &'static str);
const OLD: TestKey = (1, "AQEBAQEBAQEBAQEBAQEBAQ==");
const NEW: TestKey = (2, "AgICAgICAgICAgICAgICAg==");

fn key((byte, _): TestKey) -> Key {
    Key::new(&[byte; 16]).unwrap()
}

struct Scene {
    host: Host,
    file: PathBuf,
    _folder: Folder,
}

impl Scene {
    fn new(test: &str, keys: &[TestKey]) -> Self {
        let folder = Folder::new(test);
        let scene = Self { host: Host::new(), file: folder.0.join("key"), _folder: folder };
        scene.store(keys);
        scene
    }

    fn store(&self, keys: &[TestKey]) {
        let _ = fs::remove_file(&self.file);
        let mut file = OpenOptions::new().create_new(true).write(true).mode(0o600).open(&self.file).unwrap();
        keys.iter().for_each(|(_, text)| writeln!(file, "{text}").unwrap());
    }

    fn worker(&self) -> ConnectedPool {
        self.host.worker(&[("key_file", self.file.to_str().unwrap())])
    }

    fn admits(&self, peer: &Pool) -> bool {
        peer.join(&[self.host.seed()], PATIENCE).is_ok()
    }

    /// A worker that is going to take a key does so after its first refusal.
    fn keeps_out(&self, peer: &Pool) -> bool {
        (0..50).all(|_| !self.admits(peer))
    }
}

fn config_with(only: TestKey) -> PoolConfig {
    PoolConfig {
        label: "shop".into(),
        keyring: Keyring::new([], Some(key(only))).unwrap(),
        ..PoolConfig::lan(1)
    }
}

#[test]
fn a_lone_worker_that_refuses_packets_takes_the_newer_key_and_stays_ready() {
    let scene = Scene::new("locked out", &[OLD]);
    let worker = scene.worker();
    let (_node, peer, _) = started_with("peer", config_with(NEW));
    scene.store(&[NEW]);

    eventually("the peer joins", || scene.admits(&peer));

    eventually("it has only the new key", || worker.keys().unwrap() == [key(NEW)]);
    assert_eq!(worker.why_not_ready().unwrap(), None);
}

#[test]
fn a_worker_that_has_missed_only_the_last_steps_catches_up_when_its_joins_are_refused() {
    let scene = Scene::new("half rotated", &[OLD, NEW]);
    let worker = scene.worker();
    let (node, _peer, _) = started_with("peer", config_with(NEW));
    scene.store(&[NEW]);

    eventually("it joins", || worker.join(&[node.local_addr().to_string()], PATIENCE).is_ok());
}

#[test]
fn a_worker_with_members_keeps_its_key() {
    let scene = Scene::new("with members", &[OLD]);
    let workers = [scene.worker(), scene.worker()];
    eventually("they have met", || workers.iter().all(|worker| worker.num_members() == 2));
    let (_node, script, _) = started_with("script", config_with(NEW));
    scene.store(&[NEW]);

    assert!(scene.keeps_out(&script));
}

#[test]
fn a_restored_file_brings_no_retired_key_back() {
    let scene = Scene::new("retired", &[OLD]);
    let worker = scene.worker();
    worker.rotate_key(key(NEW), PATIENCE).unwrap();
    let (_node, script, _) = started_with("script", config_with(OLD));
    scene.store(&[OLD]);

    assert!(scene.keeps_out(&script));
}
