//! The map file that the workers of a host share. Workers on different addresses stand for those that are cut off from
//! each other, and a lock that the test holds stands for a frozen process.

#![cfg(target_os = "linux")]

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use gossip_core::{ConnectedPool, Error, Pool, PoolConfig, Put, Readiness};

use super::map_file::{Folder, keys, start, with_file};
use super::support::*;
use super::workers::{Host, value};

fn settings(path: &Path) -> [(&str, &str); 2] {
    [("map_file", path.to_str().unwrap()), ("map_save_interval", "50ms")]
}

fn put(pool: &Pool, key: &str, value: &str) {
    pool.put(key, value.as_bytes(), Put::default()).unwrap();
}

fn leave(worker: ConnectedPool) {
    assert!(!worker.disconnect(PATIENCE).unwrap().writes_may_be_lost);
}

fn file_has(path: &Path, text: &str) -> bool {
    fs::read(path).unwrap().windows(text.len()).any(|bytes| bytes == text.as_bytes())
}

fn locked(path: &Path) -> File {
    let file = File::create(path).unwrap();
    file.lock().unwrap();
    file
}

#[test]
fn several_workers_write_a_change_once() {
    let folder = Folder::new("once");
    let path = folder.0.join("map");
    let workers = Host::new().workers(4, &settings(&path));

    put(&workers[2], "flag", "on");

    let stats = || workers.iter().map(|worker| worker.stats().unwrap().machine);
    eventually("all know that it is saved", || stats().all(|stats| stats.map_saves > 0));
    for worker in &workers {
        worker.leave(PATIENCE).unwrap();
        assert!(worker.leave_kept_map());
    }
    assert_eq!(stats().map(|stats| stats.map_saved_bytes).sum::<u64>(), fs::metadata(&path).unwrap().len());
    assert_eq!(folder.names(), ["map", "map.lock", "map.saver"]);
}

#[test]
fn a_save_merges_the_writes_and_deletions_of_a_worker_that_it_never_met() {
    let folder = Folder::new("merged");
    let path = folder.0.join("map");
    let outdated = Host::new().worker(&settings(&path));
    put(&outdated, "changed", "old");
    put(&outdated, "deleted", "old");
    eventually("both are saved", || file_has(&path, "deleted"));
    let other = Host::new().worker(&settings(&path));
    put(&other, "changed", "new");
    other.remove("deleted", false).unwrap();
    leave(other);

    put(&outdated, "added", "new");

    eventually("it has learnt from the file", || keys(&outdated) == ["added", "changed"]);
    leave(outdated);
    let (_node, ordinary) = start(&path);
    assert_eq!(keys(&ordinary), ["added", "changed"]);
    assert_eq!(value(&ordinary, "changed").unwrap(), b"new");
}

#[test]
fn a_new_worker_has_what_a_neighbour_saved_just_before_it_ended() {
    let (folder, host) = (Folder::new("generations"), Host::new());
    let path = folder.0.join("map");
    let (old, port_of_old) = (Host::new().worker(&settings(&path)), host.silent_port(7950));
    let new = host.connect("shop", &settings(&path), Duration::ZERO).unwrap();

    put(&old, "flag", "last");
    leave(old);
    drop(port_of_old);

    assert_eq!(new.wait_ready(PATIENCE).unwrap(), Readiness::Alone);
    assert_eq!(value(&new, "flag").unwrap(), b"last");
}

#[test]
fn a_frozen_saver_only_delays_a_save() {
    let folder = Folder::new("frozen saver");
    let path = folder.0.join("map");
    let _saver = locked(&folder.0.join("map.saver"));
    let worker = Host::new().worker(&settings(&path));

    put(&worker, "flag", "on");

    eventually("the worker has saved it", || file_has(&path, "flag"));
}

#[test]
fn a_leave_ends_the_saves_of_frozen_and_killed_workers() {
    let folder = Folder::new("frozen save");
    let path = folder.0.join("map");
    let worker = Host::new().worker(&settings(&path));
    let _frozen = locked(&folder.0.join("map.tmp-000000000000000f"));
    fs::write(folder.0.join("map.tmp-000000000000000d"), "of a killed worker").unwrap();
    fs::write(folder.0.join("map.tmp-backup"), "of the operator").unwrap();

    put(&worker, "flag", "on");
    leave(worker);

    assert!(file_has(&path, "flag"));
    assert_eq!(folder.names(), ["map", "map.lock", "map.saver", "map.tmp-backup"]);
}

#[test]
fn a_leave_with_nothing_new_lets_a_slow_save_finish() {
    let (folder, host) = (Folder::new("slow save"), Host::new());
    let (path, slow_save) = (folder.0.join("map"), folder.0.join("map.tmp-000000000000000f"));
    let (saver, reader) = (host.worker(&settings(&path)), host.worker(&settings(&path)));
    put(&saver, "flag", "on");
    leave(saver);
    let _running = locked(&slow_save);

    leave(reader);

    assert!(slow_save.exists());
}

#[test]
fn a_failed_save_is_counted_and_fails_the_leave_until_the_folder_is_back() {
    let folder = Folder::new("workers failing");
    let path = folder.0.join("map");
    let worker = Host::new().worker(&settings(&path));
    fs::remove_dir_all(&folder.0).unwrap();

    assert!(matches!(worker.put("flag", b"on", Put::default()), Err(Error::WritesLost(_))));

    eventually("a save has failed", || worker.stats().unwrap().machine.map_saves_failed > 0);
    assert!(matches!(worker.leave(Duration::from_millis(100)), Err(Error::Timeout(_))));
    assert!(!worker.leave_kept_map());
    fs::create_dir(&folder.0).unwrap();
    leave(worker);
    assert!(file_has(&path, "flag"));
}

#[test]
fn workers_share_their_file_with_no_other_application_and_no_ordinary_node() {
    let (folder, host) = (Folder::new("exclusive"), Host::new());
    let path = folder.0.join("map");
    let worker = host.worker(&settings(&path));

    let ordinary = node("a").register_pool(with_file(&path), None).unwrap_err();
    leave(worker);
    let blog = host.connect("blog", &[settings(&path)[0], ("bind_port", "8946")], PATIENCE).unwrap_err();
    let _ordinary = start(&path);
    let later = host.connect("shop", &settings(&path), PATIENCE).unwrap_err();

    assert!(blog.to_string().contains("belongs to another application"), "{blog}");
    for error in [ordinary, later] {
        assert!(error.to_string().contains("is in use by another process"), "{error}");
    }
}

#[test]
fn a_file_belongs_to_one_application_until_that_is_renamed_on_purpose() {
    let (folder, host) = (Folder::new("renamed"), Host::new());
    let (path, copy) = (folder.0.join("map"), folder.0.join("copy"));
    let shop = host.worker(&settings(&path));
    put(&shop, "tea", "3.50");
    leave(shop);
    fs::copy(&path, &copy).unwrap();
    let open = |name, path: &Path, more: &[_]| {
        let worker = host.connect(name, &[&settings(path), more].concat(), PATIENCE);
        worker.map(|worker| keys(&worker)).map_err(|error| error.to_string())
    };
    let labelled = PoolConfig { label: "blog".into(), ..with_file(&path) };

    let errors = [
        open("blog", &path, &[]).unwrap_err(),
        node("a").register_pool(labelled, None).unwrap_err().to_string(),
    ];

    for error in errors {
        assert!(error.contains("map.saver") && error.contains(r#"former_label to "label:shop""#), "{error}");
    }
    assert_eq!(open("blog", &copy, &[]).unwrap(), ["tea"]);
    assert_eq!(open("store", &path, &[("former_label", "label:shop")]).unwrap(), ["tea"]);
    assert_eq!(open("store", &path, &[]).unwrap(), ["tea"]);
    assert!(open("shop", &path, &[]).is_err());
    fs::remove_file(folder.0.join("map.saver")).unwrap();
    assert_eq!(open("shop", &path, &[]).unwrap(), ["tea"]);
}

#[test]
fn the_file_follows_a_change_of_the_label_in_a_running_pool() {
    let (folder, host) = (Folder::new("relabelled"), Host::new());
    let path = folder.0.join("map");
    // The label of a pool with a generated key can't change.
    let worker = host.worker(&[&settings(&path)[..], &[("allow_unencrypted", "true")]].concat());

    worker.require_label(b"store").unwrap();

    eventually("the note has the new name", || file_has(&folder.0.join("map.saver"), "store"));
    leave(worker);
    host.connect("store", &settings(&path), PATIENCE).unwrap();
}

#[test]
fn a_rename_in_a_reload_lasts_although_an_old_worker_was_the_saver() {
    let (folder, host) = (Folder::new("reloaded"), Host::new());
    let path = folder.0.join("map");
    let old = host.worker(&settings(&path));
    let renamed = [&settings(&path)[..], &[("former_label", "label:shop")]].concat();

    let new = host.connect("store", &renamed, Duration::ZERO).unwrap();

    assert!(file_has(&folder.0.join("map.saver"), "store"));
    drop((old, new));
}

#[test]
fn a_note_without_a_label_keeps_no_application_out() {
    let (folder, host) = (Folder::new("unnamed"), Host::new());
    let path = folder.0.join("map");
    let worker = host.worker(&settings(&path));
    put(&worker, "tea", "3.50");
    leave(worker);
    fs::write(folder.0.join("map.saver"), 7946_u16.to_be_bytes()).unwrap();

    assert_eq!(keys(&host.worker(&settings(&path))), ["tea"]);
}
