//! Pools that keep their keys in a file.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::thread;

use gossip_core::{Error, Gossip, Key, Keyring, Migration, MigrationOptions, Pool, PoolConfig, Step};

use super::support::*;

const OLD: &str = "+/v7+/v7+/v7+/v7+/v7+w==";
const NEW: &str = "AgICAgICAgICAgICAgICAg==";

fn old() -> Key {
    Key::new(&[0xfb; 16]).unwrap()
}

fn new() -> Key {
    Key::new(&[2; 16]).unwrap()
}

struct Folder(PathBuf);

impl Folder {
    fn new(test: &str) -> Self {
        let path = std::env::temp_dir().join(format!("gossip keys {test} {}", std::process::id()));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    fn file(&self, name: &str, content: impl AsRef<[u8]>, mode: u32) -> PathBuf {
        let path = self.0.join(name);
        let _ = fs::remove_file(&path);
        fs::write(&path, content).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
        path
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn with_file(id: u8, path: &Path) -> PoolConfig {
    PoolConfig { key_file: path.to_str().unwrap().into(), ..PoolConfig::lan(id) }
}

fn start(name: &str, config: PoolConfig) -> (Gossip, Pool) {
    let gossip = node(name);
    let pool = gossip.register_pool(config, None).unwrap();
    gossip.start().unwrap();
    (gossip, pool)
}

fn two(files: [&Path; 2]) -> [(Gossip, Pool); 2] {
    let nodes = [start("a", with_file(1, files[0])), start("b", with_file(1, files[1]))];
    join(&nodes[1].1, &nodes[0].0);
    eventually("both know both", || nodes.iter().all(|(_, pool)| pool.num_members() == 2));
    nodes
}

fn lines(path: &Path) -> Vec<String> {
    fs::read_to_string(path).unwrap().lines().map(str::to_owned).collect()
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o777
}

fn rotate_until(pool: &Pool, until: Step) -> Result<(), Error> {
    let options = MigrationOptions { until, ..MigrationOptions::default() };
    pool.migrate(Migration::Key(new()), options, PATIENCE, |_| {}).map(drop)
}

const STEPS: [(Step, &[&str]); 3] =
    [(Step::Accept, &[OLD, NEW]), (Step::Speak, &[NEW, OLD]), (Step::Require, &[NEW])];

#[test]
fn each_step_is_in_every_file_when_it_is_confirmed() {
    let folder = Folder::new("steps");
    let files = [folder.file("a", OLD, 0o600), folder.file("b", OLD, 0o600)];
    let [(seed, a), _b] = two([&files[0], &files[1]]);

    for (step, expected) in STEPS {
        rotate_until(&a, step).unwrap();
        for file in &files {
            assert_eq!(lines(file), expected);
            assert_eq!(mode(file), 0o600);
        }
    }

    let (_c, c) = start("c", with_file(1, &files[1]));
    join(&c, &seed);
    assert_eq!(fs::read_dir(&folder.0).unwrap().count(), 2);
}

#[test]
fn a_read_only_file_blocks_each_step_until_it_shows_the_change() {
    let folder = Folder::new("secret");
    let [(_a, a), (_b, b)] = two([&folder.file("a", OLD, 0o600), &folder.file("b", OLD, 0o400)]);

    for (step, shown) in STEPS {
        let before = b.keys().unwrap();
        let error = rotate_until(&a, step).unwrap_err().to_string();
        assert!(error.contains("b refuses: it cannot write its key_file"), "{error}");
        assert_eq!(b.keys().unwrap(), before);

        folder.file("b", shown.join("\n"), 0o400);
        rotate_until(&a, step).unwrap();
    }

    assert_eq!(b.keys().unwrap(), [new()]);
}

#[test]
fn a_node_that_cannot_save_a_key_neither_uses_nor_sends_it() {
    let folder = Folder::new("own");
    let [(_a, a), (_b, b)] = two([&folder.file("a", OLD, 0o400), &folder.file("b", OLD, 0o600)]);

    let rotated = a.rotate_key(new(), PATIENCE).unwrap_err().to_string();
    let added = a.add_key(new()).unwrap_err().to_string();

    assert!(rotated.contains("a refuses: it cannot write its key_file"), "{rotated}");
    assert!(added.contains("cannot be written: its mode is 0400"), "{added}");
    assert_eq!([a.keys().unwrap(), b.keys().unwrap()], [[old()], [old()]]);
}

#[test]
fn members_and_pools_can_share_a_file() {
    let folder = Folder::new("shared");
    let file = folder.file("keys", OLD, 0o600);
    let [(_a, a), _b] = two([&file, &file]);
    a.rotate_key(new(), PATIENCE).unwrap();
    assert_eq!(lines(&file), [NEW]);

    let (gossip, first) = start("c", with_file(1, &file));
    let second = gossip.register_pool(with_file(2, &file), None).unwrap();
    first.rotate_key(old(), PATIENCE).unwrap();
    assert_eq!(lines(&file), [NEW, OLD]);
    second.rotate_key(old(), PATIENCE).unwrap();
    assert_eq!(lines(&file), [OLD]);
}

#[test]
fn configured_keys_only_fill_a_missing_file() {
    let folder = Folder::new("missing");
    let file = folder.0.join("keys");
    let config = PoolConfig { keyring: Keyring::new([], Some(old())).unwrap(), ..with_file(1, &file) };
    let (_a, a) = start("a", config.clone());
    assert_eq!((lines(&file), mode(&file)), (vec![OLD.to_owned()], 0o600));

    fs::remove_file(&file).unwrap();
    a.add_key(new()).unwrap();
    a.use_key(&new()).unwrap();
    a.remove_key(&new()).expect_err("it is the primary key");

    assert_eq!(start("b", config).1.keys().unwrap(), [new(), old()]);
}

#[test]
fn concurrent_changes_are_all_saved() {
    let folder = Folder::new("concurrent");
    let config = with_file(1, &folder.file("keys", OLD, 0o600));
    let (_a, a) = &start("a", config.clone());

    thread::scope(|scope| {
        for byte in 0..8 {
            scope.spawn(move || a.add_key(Key::new(&[byte; 32]).unwrap()).unwrap());
        }
    });

    assert_eq!(a.keys().unwrap().len(), 9);
    assert_eq!(start("b", config).1.keys().unwrap(), a.keys().unwrap());
}

#[test]
fn comments_links_and_access_for_the_group_stay() {
    let folder = Folder::new("comments");
    let text = |keys: String| [b"# Zo\xeb\n", keys.as_bytes(), b"\n# the end\n"].concat();
    let real = folder.file("real", text(format!("{OLD} # of May")), 0o640);
    let link = folder.0.join("link");
    symlink(&real, &link).unwrap();

    start("a", with_file(1, &link)).1.add_key(new()).unwrap();

    assert_eq!(fs::read(&real).unwrap(), text(format!("{OLD} # of May\n{NEW}")));
    assert!(link.is_symlink() && mode(&real) == 0o640);
}

#[test]
fn a_save_keeps_the_mode() {
    let folder = Folder::new("modes");
    for kept in [0o600, 0o640, 0o660] {
        let file = folder.file("keys", OLD, kept);

        start("a", with_file(1, &file)).1.add_key(new()).unwrap();

        assert_eq!((lines(&file).len(), mode(&file)), (2, kept));
    }
}

#[test]
fn a_save_removes_the_access_of_all_other_users() {
    let folder = Folder::new("others");
    let file = folder.file("keys", OLD, 0o600);
    let (_node, pool) = start("a", with_file(1, &file));
    fs::set_permissions(&file, Permissions::from_mode(0o664)).unwrap();

    pool.add_key(new()).unwrap();

    assert_eq!((lines(&file).len(), mode(&file)), (2, 0o660));
}

#[test]
#[cfg(target_os = "linux")]
fn a_save_keeps_the_access_control_list() {
    use rustix::fs::{XattrFlags, getxattr, setxattr};

    const NAME: &str = "system.posix_acl_access";
    // Tag, rights and id for the owner, the owner again by id, the group, the mask and others (linux/posix_acl_xattr.h).
    let own = rustix::process::getuid().as_raw();
    let entries = [(1u16, 6u16, !0), (2, 6, own), (4, 0, !0), (0x10, 6, !0), (0x20, 0, !0)];
    let mut list = 2u32.to_le_bytes().to_vec();
    for (tag, rights, id) in entries {
        list.extend([&tag.to_le_bytes()[..], &rights.to_le_bytes(), &id.to_le_bytes()].concat());
    }
    let folder = Folder::new("acl");
    let file = folder.file("keys", OLD, 0o600);
    if let Err(error) = setxattr(&file, NAME, &list, XattrFlags::empty()) {
        return gossip_testing::machine_lacks(&format!("a file system with access control lists ({error})"));
    }

    start("a", with_file(1, &file)).1.add_key(new()).unwrap();

    let mut kept = [0; 100];
    let len = getxattr(&file, NAME, &mut kept).unwrap();
    assert_eq!((lines(&file).len(), &kept[..len]), (2, &list[..]));
}

#[test]
fn files_are_read_as_editors_save_them() {
    let folder = Folder::new("editors");
    let plain = format!("# Zoë\r\n{OLD}\r\n\r\n{NEW}");
    let mut variants: Vec<Vec<u8>> = vec![
        format!("{OLD}\r{NEW}\r{OLD}").into(),
        format!(" \"{OLD}\"\u{a0}\n\t'{NEW}'\u{200b} # next\n").into(),
        plain.replace('+', "-").replace('/', "_").replace('=', "").into(),
    ];
    for text in [format!("\u{feff}{plain}"), plain] {
        variants.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
        variants.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
        variants.push(text.chars().map(u32::from).flat_map(u32::to_le_bytes).collect());
        variants.push(text.chars().map(u32::from).flat_map(u32::to_be_bytes).collect());
        variants.push(text.into());
    }

    for content in variants {
        let (_a, a) = start("a", with_file(1, &folder.file("keys", &content, 0o600)));
        assert_eq!(a.keys().unwrap(), [old(), new()], "{content:?}");
    }
}

#[test]
fn a_wrong_file_is_refused_with_the_cause_and_without_its_content() {
    let folder = Folder::new("wrong");
    for (path, cause) in [
        (folder.0.join("missing"), "does not exist"),
        (folder.0.join("keys\r"), "white space"),
        (folder.0.clone(), "not a regular file"),
        (folder.file("empty", "", 0o600), "contains no key"),
        (folder.file("text", format!("{NEW}\r\nKEY={OLD}"), 0o600), "line 2 is not base64"),
        (folder.file("short", &OLD[..20], 0o600), "line 1 is a key of 15 bytes"),
        (folder.file("large", "#".repeat(70_000), 0o600), "larger than 65536 bytes"),
    ] {
        let error = node("a").register_pool(with_file(1, &path), None).unwrap_err().to_string();
        assert!(error.starts_with("key_file is") && error.contains(cause), "{error}");
        assert!(!error.contains(&OLD[..8]), "{error}");
    }
}

#[test]
fn nodes_that_create_one_file_together_get_the_same_key() {
    let folder = Folder::new("together");
    let (file, barrier) = (&folder.0.join("keys"), &std::sync::Barrier::new(2));
    let first_keys = |key| {
        let gossip = node("a");
        gossip.start().unwrap();
        let config = PoolConfig { keyring: Keyring::new([], Some(key)).unwrap(), ..with_file(1, file) };
        barrier.wait();
        gossip.register_pool(config, None).unwrap().keys().unwrap()
    };

    thread::scope(|scope| {
        let other = scope.spawn(|| first_keys(new()));
        assert_eq!(first_keys(old()), other.join().unwrap());
    });
}

#[test]
fn the_next_rotation_removes_a_retired_key_that_a_backup_has_restored() {
    let folder = Folder::new("backup");
    let (_a, a) = start("a", with_file(1, &folder.file("keys", OLD, 0o600)));
    a.rotate_key(Key::new(&[3; 32]).unwrap(), PATIENCE).unwrap();
    let file = folder.file("keys", OLD, 0o600);

    a.rotate_key(new(), PATIENCE).unwrap();

    assert_eq!(lines(&file), [NEW]);
}
