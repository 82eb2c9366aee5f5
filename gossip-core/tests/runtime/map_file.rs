//! Pools that keep their map in a real file. The simulator tests the rules, and Python's tests kill real processes.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gossip_core::internal::runtime::map_file;
use gossip_core::{Delegate, Error, Gossip, MapChange, Pool, PoolConfig, PoolId, Put};

use super::support::*;

pub(crate) struct Folder(pub(crate) PathBuf);

impl Folder {
    pub(crate) fn new(test: &str) -> Self {
        let path = std::env::temp_dir().join(format!("gossip map {test} {}", std::process::id()));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    pub(crate) fn names(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.0).unwrap();
        let mut names: Vec<_> =
            entries.map(|it| it.unwrap().file_name().to_string_lossy().into_owned()).collect();
        names.sort();
        names
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

pub(crate) fn with_file(path: &Path) -> PoolConfig {
    PoolConfig { map_size: 1 << 20, map_file: path.to_str().unwrap().into(), ..quick(1) }
}

pub(crate) fn start(path: &Path) -> (Gossip, Pool) {
    let gossip = node("a");
    let pool = gossip.register_pool(with_file(path), None).unwrap();
    gossip.start().unwrap();
    (gossip, pool)
}

/// Writes `keys`, and shuts down without a leave.
fn save(path: &Path, keys: &[&str]) {
    let (gossip, pool) = start(path);
    keys.iter().for_each(|key| pool.put(key, &[7; 1000], Put::default()).unwrap());
    gossip.shutdown(PATIENCE).unwrap();
}

pub(crate) fn keys(pool: &Pool) -> Vec<String> {
    pool.entries("").unwrap().iter().map(|entry| entry.key().to_owned()).collect()
}

/// The error of the start, which a check must find too.
fn refusal(config: PoolConfig) -> String {
    let checked = map_file::check(&config).unwrap_err();
    let Err(Error::Config(error)) = node("a").register_pool(config, None) else { panic!("it has started") };
    assert_eq!((error.first().field, &error), ("map_file", &checked));
    error.to_string()
}

#[test]
fn a_shutdown_saves_and_the_next_start_restores_without_events() {
    let folder = Folder::new("restart");
    let path = folder.0.join("map");
    fs::write(folder.0.join("map.tmp-0123456789abcdef"), "left by a process that was killed").unwrap();
    save(&path, &["first", "second", "third"]);
    assert!(!folder.0.join("map.tmp-0123456789abcdef").exists());
    assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);

    let (gossip, changes) = (node("another name"), Arc::new(Changes::default()));
    let pool = gossip.register_pool(with_file(&path), Some(changes.clone())).unwrap();
    assert!(matches!(pool.map(), Err(Error::NotStarted)));
    gossip.start().unwrap();
    assert_eq!(keys(&pool), ["first", "second", "third"]);
    pool.remove("second", false).unwrap();

    eventually("both events have come", || changes.0.lock().unwrap().len() == 2);
    assert!(matches!(changes.0.lock().unwrap()[..], [MapChange::Reload, MapChange::Removed(_)]));
    assert!(pool.map().unwrap().is_complete() && keys(&pool) == ["first", "third"]);
    pool.leave(PATIENCE).unwrap();
    assert_eq!(folder.names(), ["map", "map.lock", "map.saver"]);
}

#[derive(Default)]
struct Changes(Mutex<Vec<MapChange>>);

impl Delegate for Changes {
    fn notify_entry(&self, change: &MapChange) {
        self.0.lock().unwrap().push(change.clone());
    }
}

#[test]
fn a_file_that_cannot_be_restored_fails_the_start_and_stays_untouched() {
    let folder = Folder::new("refused");
    let path = folder.0.join("map");
    save(&path, &["first", "second", "third"]);
    let good = fs::read(&path).unwrap();
    let with = |at: usize, byte: u8| [&good[..at], &[byte], &good[at + 1..]].concat();
    let usual = || with_file(&path);
    let cases = [
        (with(500, 0), usual(), "is damaged: its checksum is wrong; replace it"),
        (Vec::new(), usual(), "is damaged: it is empty; replace it"),
        (b"root:x:0:0".to_vec(), usual(), "is not a map file; choose another path"),
        (with(12, 2), usual(), "has format 2, but this version reads only format 1; run the later"),
        (good.clone(), PoolConfig { id: PoolId(2), ..usual() }, "belongs to pool 1; correct"),
        (good.clone(), PoolConfig { map_size: 1000, ..usual() }, "than fit; set map_size to at least 3616"),
    ];

    for (content, config, expected) in cases {
        fs::write(&path, &content).unwrap();
        let inode = fs::metadata(&path).unwrap().ino();
        let error = refusal(config);
        assert!(error.contains(expected) && error.contains(&format!("{path:?}")), "{error}");
        assert_eq!((fs::read(&path).unwrap(), fs::metadata(&path).unwrap().ino()), (content, inode));
    }

    assert_eq!(keys(&start(&path).1).len(), 3, "a failed start has kept no lock");
}

#[test]
fn a_huge_file_is_refused_before_it_is_read() {
    let folder = Folder::new("huge");
    let path = folder.0.join("map");
    save(&path, &[]);
    File::options().write(true).open(&path).unwrap().set_len(1 << 40).unwrap();

    assert!(refusal(with_file(&path)).contains("has 1099511627776 bytes, far more than map_size allows"));
}

/// What this thread has read so far (proc_pid_io(5)), if the system counts that.
fn bytes_read() -> Option<u64> {
    fs::read_to_string("/proc/thread-self/io").ok()?.lines().next()?.strip_prefix("rchar: ")?.parse().ok()
}

#[test]
fn a_file_that_is_too_large_for_map_size_is_refused_by_its_beginning_unless_its_entries_have_expired() {
    let folder = Folder::new("too large");
    let [padded, full, expired] = ["padded", "full", "expired"].map(|name| folder.0.join(name));
    save(&padded, &["flag"]);
    File::options().write(true).open(&padded).unwrap().set_len(1 << 30).unwrap();
    let (gossip, pool, _) = started_with("a", PoolConfig { map_size: 64 << 20, ..with_file(&full) });
    for key in 0..20 {
        let put = Put { ttl: Some(Duration::from_secs(3600)), ..Put::default() };
        pool.put(&key.to_string(), &vec![7; 1 << 20], put).unwrap();
    }
    gossip.shutdown(PATIENCE).unwrap();
    // The same file, saved in 1970.
    let mut content = fs::read(&full).unwrap();
    content[14..22].fill(0);
    let (entries, checksum) = content.split_last_chunk_mut().unwrap();
    *checksum = crc32fast::hash(entries).to_be_bytes();
    fs::write(&expired, content).unwrap();
    let before = bytes_read();

    assert!(refusal(with_file(&padded)).contains("far more than map_size allows, and is damaged"));
    assert!(refusal(with_file(&full)).contains("far more than map_size allows; set map_size"));

    assert!(bytes_read() <= before.map(|bytes| bytes + (10 << 20)));
    assert!(keys(&start(&expired).1).is_empty());
}

#[test]
fn a_path_that_cannot_be_a_file_is_refused_and_nothing_is_created() {
    let folder = Folder::new("paths");
    symlink("volume/map", folder.0.join("link")).unwrap();
    symlink("loop", folder.0.join("loop")).unwrap();
    let cases = [
        (folder.0.join("volume/map"), "needs the folder"),
        (folder.0.join("link"), "needs the folder"),
        (folder.0.join("loop"), "cannot be read"),
        (folder.0.clone(), "is a folder"),
        (folder.0.join("volume/"), "is a folder"),
        ("/dev/null".into(), "is not a regular file"),
    ];

    for (path, expected) in cases {
        let error = refusal(with_file(&path));
        assert!(error.contains(expected), "{error}");
    }

    assert_eq!(folder.names(), ["link", "loop"]);
}

#[test]
fn the_setting_needs_a_map_and_a_clean_path() {
    let error = |map_size, path: &str| {
        PoolConfig { map_size, ..with_file(path.as_ref()) }.check().unwrap_err().to_string()
    };

    assert!(error(0, "map").contains("set map_size too"));
    assert!(error(1000, "map\n").contains("white space") && error(1000, "m\0p").contains("NUL"));
}

#[test]
fn a_link_stays_and_shares_the_lock_of_its_target_until_the_pool_ends() {
    let folder = Folder::new("link");
    let [link, target] = ["link", "target"].map(|name| folder.0.join(name));
    symlink("target", &link).unwrap();
    let (gossip, pool) = start(&link);
    pool.put("flag", b"on", Put::default()).unwrap();

    let other = node("b");
    let error = other.register_pool(with_file(&target), None).unwrap_err().to_string();
    assert!(error.contains("is in use by another process or pool; stop that one first"), "{error}");
    assert!(matches!(gossip.register_pool(with_file(&link), None), Err(Error::PoolExists(_))));
    map_file::check(&with_file(&target)).unwrap();

    pool.shutdown(PATIENCE).unwrap();
    let unstarted = other.register_pool(with_file(&target), None).unwrap();
    unstarted.shutdown(PATIENCE).unwrap();
    let again = gossip.register_pool(with_file(&link), None).unwrap();
    assert_eq!(keys(&again), ["flag"]);
    // A journal that was written during a save stays until the next save, or until a leave.
    again.leave(PATIENCE).unwrap();
    assert!(link.is_symlink());
    assert_eq!(folder.names(), ["link", "target", "target.lock", "target.saver"]);
}

#[test]
fn failed_saves_are_counted_and_fail_the_leave_until_the_disk_works_again() {
    let folder = Folder::new("failing");
    let path = folder.0.join("map");
    let (gossip, pool) = start(&path);
    // Unlike a mode, this also stops root.
    fs::create_dir(folder.0.join("map.tmp-0123456789abcdef")).unwrap();

    pool.put("flag", b"on", Put::default()).unwrap();

    eventually("a save has failed", || pool.stats().unwrap().machine.map_saves_failed > 0);
    assert!(matches!(pool.leave(Duration::from_millis(100)), Err(Error::Timeout(_))));
    fs::remove_dir(folder.0.join("map.tmp-0123456789abcdef")).unwrap();
    pool.leave(PATIENCE).unwrap();
    assert!(fs::read(&path).unwrap().windows(4).any(|bytes| bytes == b"flag"));
    assert!(gossip.metrics().contains("gossip_pool_map_saves_total{pool=\"1\",outcome=\"saved\"} 1\n"));
}

#[test]
fn a_restored_map_without_seeds_is_complete_when_the_start_returns() {
    let folder = Folder::new("complete");
    let path = folder.0.join("map");
    save(&path, &["flag"]);

    for _ in 0..10 {
        let (gossip, pool) = start(&path);
        assert!(pool.map().unwrap().is_complete());
        gossip.shutdown(PATIENCE).unwrap();
    }
}

#[test]
fn a_save_stays_in_its_folder_when_the_path_leads_to_another() {
    let [first, volume, moved] = ["first", "volume", "moved"].map(Folder::new);
    let path = first.0.join("map");
    save(&volume.0.join("map"), &["old"]);
    let (gossip, pool) = start(&path);
    fs::rename(&first.0, &moved.0).unwrap();
    fs::rename(&volume.0, &first.0).unwrap();

    pool.put("new", b"", Put::default()).unwrap();
    pool.leave(PATIENCE).unwrap();

    assert_eq!(
        pool.stats().unwrap().machine.map_saved_bytes,
        fs::metadata(moved.0.join("map")).unwrap().len()
    );
    gossip.shutdown(PATIENCE).unwrap();
    assert_eq!([path, moved.0.join("map")].map(|path| keys(&start(&path).1)), [["old"], ["new"]]);
}

#[test]
fn a_save_keeps_the_entries_of_a_map_that_the_node_has_not_restored() {
    let folder = Folder::new("replaced");
    let [path, backup] = ["map", "backup"].map(|name| folder.0.join(name));
    save(&backup, &["old"]);
    let (gossip, pool) = start(&path);
    fs::copy(&backup, &path).unwrap();

    pool.put("new", b"", Put::default()).unwrap();

    pool.leave(PATIENCE).unwrap();
    gossip.shutdown(PATIENCE).unwrap();
    assert_eq!(keys(&start(&path).1), ["new", "old"]);
}

#[test]
fn a_leave_writes_a_lost_file_again_with_its_mode_and_owner() {
    let folder = Folder::new("lost");
    let path = folder.0.join("map");
    save(&path, &["flag"]);
    fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
    // Only root may do this.
    let _ = chown(&path, Some(10_001), Some(10_002));
    fs::remove_file(folder.0.join("map.lock")).unwrap();
    let rights = || fs::metadata(&path).map(|it| (it.mode(), it.uid(), it.gid())).unwrap();
    let before = rights();
    let losses: [&dyn Fn() -> std::io::Result<()>; 3] =
        [&|| fs::remove_file(&path), &|| File::options().write(true).open(&path)?.set_len(100), &|| {
            fs::remove_dir_all(&folder.0).and_then(|()| fs::create_dir(&folder.0))
        }];

    for lose in losses {
        let (gossip, pool) = start(&path);
        assert_eq!(fs::metadata(folder.0.join("map.lock")).unwrap().uid(), before.1);
        lose().unwrap();
        pool.leave(PATIENCE).unwrap();
        assert_eq!(rights(), before);
        gossip.shutdown(PATIENCE).unwrap();
    }

    assert_eq!(keys(&start(&path).1), ["flag"]);
}

#[test]
fn a_check_finds_what_blocks_the_lock_and_the_temporary_file() {
    let folder = Folder::new("blocked");
    fs::create_dir(folder.0.join("one.lock")).unwrap();

    for (name, remedy) in
        [("one", "move that folder"), (&"n".repeat(240), "shorter name"), (&"n".repeat(253), "shorter name")]
    {
        let error = refusal(with_file(&folder.0.join(name)));
        assert!(error.contains(remedy), "{error}");
    }
}
