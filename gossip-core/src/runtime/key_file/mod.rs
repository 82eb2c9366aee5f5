//! The file in which a pool keeps its keys (the setting `key_file`).
//!
//! A change is applied to the keys that the file has at that moment. So several pools and processes can share a file,
//! and a read-only file blocks only the changes that it doesn't show yet.
//!
//! The agent reads its files itself, because they may be pipes. It then uses [`parse_keys`] and [`SecretAccess`].
//!
//! `open`, `save` and `check` wait for the disk, so the network threads must not call them.

mod access;
mod check;
mod container;
mod disk;
mod format;
mod shown_path;

use std::collections::BTreeSet;
use std::io;
use std::path::{self, Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use sha2::{Digest, Sha256};
use tracing::warn;

pub use self::access::SecretAccess;
pub(crate) use self::check::Mismatch;
use self::check::{CheckHistory, root_folder};
use self::format::KeyText;
use self::shown_path::shown_path;
use crate::base::config_error::ConfigError;
use crate::base::ids::PoolId;
use crate::base::lock::lock;
use crate::wire::keyring::{Key, Keyring};

/// The keys in the content of a key file, the primary key first. An error names the line, and never contains a key.
pub fn parse_keys(data: &[u8]) -> Result<Keyring, String> {
    Ok(KeyText::parse(data)?.keyring())
}

/// The key files of a node's pools. The lock is held during a save, because two of them may be the same file.
pub(crate) type KeyFiles = Mutex<Vec<Weak<KeyFile>>>;

/// The key file of one pool.
pub(crate) struct KeyFile {
    pool: PoolId,
    /// Absolute, because the program may change its working directory.
    path: PathBuf,
    /// The root folder when it was opened. After a `chroot`, the path means another file.
    root: Option<(u64, u64)>,
    /// Who had access to it when it was opened.
    access: SecretAccess,
    /// The pool's keys, which other pools must leave in the file.
    in_use: Mutex<Keyring>,
    /// The digests of all keys that the pool has had. A restored backup may bring one back into the file.
    known: Mutex<BTreeSet<[u8; 32]>>,
    /// The digests of the keys with which the pool has encrypted before a change.
    used: Mutex<BTreeSet<[u8; 32]>>,
    /// See [`allow_unsaved`](Self::allow_unsaved).
    unsaved: Mutex<Vec<Key>>,
    history: Mutex<CheckHistory>,
    of_node: Arc<KeyFiles>,
}

impl KeyFile {
    /// Reads the file. If it doesn't exist, it is created with the `initial` keys.
    pub(crate) fn open(
        of_node: &Arc<KeyFiles>,
        pool: PoolId,
        path: &str,
        initial: &Keyring,
    ) -> Result<Arc<Self>, ConfigError> {
        let path = path::absolute(path).unwrap_or_else(|_| path.into());
        if !initial.is_empty() && read(&path)?.is_none() {
            disk::create(&path, &KeyText::default().with_keys(initial))
                .map_err(|error| unwritable(&path, &error))?;
        }
        let missing = || problem(&path, "does not exist; create it, or give the pool a key to put in it");
        let keyring = read(&path)?.ok_or_else(missing)?.keyring();
        let access = SecretAccess::of(&path).map_err(|error| unreadable(&path, &error))?;
        if access == SecretAccess::Open {
            let flaw = "all users can read or change; run chmod 600 on it, or chmod 640 to share it with a group, and \
                        replace the key if this host has other users; if its mode cannot be changed, move it into a private \
                        folder or to another file system, or pass the key itself, as with GOSSIP_KEY";
            return Err(problem(&path, flaw));
        }
        let file = Arc::new(Self {
            pool,
            path,
            root: root_folder(),
            access,
            in_use: Mutex::new(keyring),
            known: Mutex::default(),
            used: Mutex::default(),
            unsaved: Mutex::default(),
            history: Mutex::default(),
            of_node: Arc::clone(of_node),
        });
        let mut files = lock(of_node);
        files.retain(|file| file.strong_count() > 0);
        files.push(Arc::downgrade(&file));
        Ok(file)
    }

    pub(crate) fn warn_if_open(&self) {
        let path = self.path.display();
        match self.access {
            SecretAccess::Private => {}
            SecretAccess::GroupWrites => warn!(
                %path,
                hint = "run chmod g-w on it, unless the group must save keys in it, as with fsGroup in Kubernetes",
                "the group of the key file can change it"
            ),
            SecretAccess::OpenInContainer | SecretAccess::Open => warn!(
                %path,
                hint = "if it is mounted from the host, keep it in a folder there that other users cannot enter; otherwise give it mode 600 or 640",
                "the key file is open to all users of this container, and perhaps to those of its host"
            ),
        }
    }

    /// Lets the pool move to `key` even if that can't be saved: add it, encrypt with it, and then remove other keys.
    ///
    /// This is for an operator who must replace a leaked key although the file is read-only. The caller warns.
    pub(crate) fn allow_unsaved(&self, key: Key) {
        lock(&self.unsaved).push(key);
    }

    pub(crate) fn keyring(&self) -> Keyring {
        lock(&self.in_use).clone()
    }

    /// Reads the file, and returns its keys if the pool has never encrypted with the first of them. A restored backup must not
    /// bring back a retired key, which may have leaked.
    pub(crate) fn newer_keys(&self) -> Result<Option<Keyring>, ConfigError> {
        let stored = read(&self.path)?.unwrap_or_default().keyring();
        let Some(primary) = stored.primary() else { return Ok(None) };
        let is_old = self.keyring().primary() == Some(primary) || lock(&self.used).contains(&digest(primary));
        Ok((!is_old).then_some(stored))
    }

    /// Saves the change of the pool's keys from `before` to `after`.
    pub(crate) fn save(&self, before: &Keyring, after: &Keyring) -> Result<(), ConfigError> {
        lock(&self.used).extend(before.primary().map(digest));
        let saved = self.write(before, after);
        let mut unsaved = lock(&self.unsaved);
        let added = after.keys().iter().find(|key| !before.contains(key));
        if saved.is_err() && !added.or_else(|| after.primary()).is_some_and(|key| unsaved.contains(key)) {
            return saved;
        }
        unsaved.retain(|key| after.contains(key) || !before.contains(key));
        *lock(&self.in_use) = after.clone();
        Ok(())
    }

    fn write(&self, before: &Keyring, after: &Keyring) -> Result<(), ConfigError> {
        let files = lock(&self.of_node);
        let real_path = |path| disk::real_path(path).map_err(|error| self.unwritable(&error));
        let siblings: Vec<_> =
            files.iter().filter_map(Weak::upgrade).filter(|it| it.pool != self.pool).collect();
        let mut others = Vec::new();
        for other in &siblings {
            if real_path(&other.path)? == real_path(&self.path)? {
                others.push(other.keyring());
            }
        }
        let text = read(&self.path)?.unwrap_or_default();
        let stored = text.keyring();
        let before = &self.with_retired(before, after, &stored);
        let changed = with_change(if stored.is_empty() { before } else { &stored }, before, after, &others);
        if changed != stored {
            disk::write(&self.path, &text.with_keys(&changed)).map_err(|error| self.unwritable(&error))?;
        }
        *lock(&self.in_use) = after.clone();
        drop(files);
        if changed.primary().is_some_and(|key| before.contains(key) && !after.contains(key)) {
            warn!(
                path = %self.path.display(),
                hint = "rotate that pool to the same key, or give it its own file; until then this pool cannot rejoin after a restart",
                "the key file also serves a pool that has a different key"
            );
        }
        Ok(())
    }

    /// If a change removes a key, it also removes the `stored` keys that the pool has retired earlier.
    fn with_retired(&self, before: &Keyring, after: &Keyring, stored: &Keyring) -> Keyring {
        let mut known = lock(&self.known);
        known.extend(before.keys().iter().map(digest));
        let mut all = before.clone();
        if after.keys().len() < before.keys().len() {
            stored
                .keys()
                .iter()
                .filter(|key| known.contains(&digest(key)))
                .for_each(|key| all.add(key.clone()));
        }
        all
    }

    /// The error for a change that can't be saved.
    pub(crate) fn unwritable(&self, error: &io::Error) -> ConfigError {
        unwritable(&self.path, error)
    }
}

/// Makes the same change in the `stored` keys, as far as the `others` that share the file can still start with it.
fn with_change(stored: &Keyring, before: &Keyring, after: &Keyring, others: &[Keyring]) -> Keyring {
    let mut changed = stored.clone();
    let is_removed = |key| before.contains(key) && !after.contains(key);
    for key in after.keys().iter().filter(|key| !before.contains(key)) {
        changed.add(key.clone());
    }
    if let Some(primary) = after.primary()
        && (before.primary() != Some(primary) || stored.primary().is_some_and(is_removed))
    {
        changed.add(primary.clone());
        if others.iter().all(|other| other.contains(primary)) {
            // This can't fail: the key was just added.
            let _ = changed.use_key(primary);
        }
    }
    for key in stored.keys() {
        if is_removed(key) && !others.iter().any(|other| other.contains(key)) {
            // The first key stays if no other key suits all pools.
            let _ = changed.remove(key);
        }
    }
    changed
}

fn read(path: &Path) -> Result<Option<KeyText>, ConfigError> {
    let data = disk::read(path).map_err(|error| unreadable(path, &error))?;
    let text = data.map(|data| KeyText::parse(&data)).transpose();
    text.map_err(|flaw| problem(path, &format!("is invalid: {flaw}")))
}

fn digest(key: &Key) -> [u8; 32] {
    Sha256::digest(key.as_bytes()).into()
}

fn unreadable(path: &Path, error: &io::Error) -> ConfigError {
    problem(path, &format!("cannot be read: {error}"))
}

fn unwritable(path: &Path, error: &io::Error) -> ConfigError {
    problem(path, &format!("cannot be written: {error}; make it writable, or change the keys in it first"))
}

fn problem(path: &Path, what: &str) -> ConfigError {
    ConfigError::new("key_file", shown_path(path), format!("which {what}"))
}
