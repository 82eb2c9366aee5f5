//! Applies changed key files to running pools, and follows rotations. The pools write the files themselves.
//!
//! Most functions here wait for a disk, so they must not run on the thread of the routes.

use std::collections::BTreeMap;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{self, Path, PathBuf};
use std::{env, fs};

use gossip_core::{Key, Pool, PoolConfig, PoolId};
use parking_lot::Mutex;
use rustix::fs::Access;

use crate::base::failure::Result;
use crate::base::text::listed;
use crate::config::keys::{fingerprint, read_keys};
use crate::config::volumes::without_links;

/// Whether a file comes from `LoadCredential`. That is a copy, which doesn't change while the service runs.
pub(crate) fn is_credential(file: &Path) -> bool {
    let folder = env::var_os("CREDENTIALS_DIRECTORY").filter(|folder| !folder.is_empty());
    folder.is_some_and(|folder| path::absolute(file).is_ok_and(|file| file.starts_with(folder)))
}

/// The path at which a pool can save its keys. Otherwise neither the agent nor an operator can update their source while
/// the agent runs, and the error says why.
pub(crate) fn savable(file: Option<&Path>) -> Result<&str, String> {
    let file = file.ok_or("its keys come from GOSSIP_KEY")?;
    let flaw = if is_credential(file) {
        "it is a systemd credential"
    } else if fs::metadata(file).is_ok_and(|status| status.file_type().is_fifo()) {
        "it is not a regular file"
    } else if let Some(text) = file.to_str().filter(|text| text.trim() == *text) {
        return Ok(text);
    } else {
        "its name is not UTF-8, or begins or ends with a space"
    };
    Err(format!("{} cannot be written: {flaw}", file.display()))
}

/// A pool respects the mode even if it runs as root.
fn is_read_only(file: &str) -> bool {
    fs::metadata(file)
        .is_ok_and(|status| status.mode() & 0o200 == 0 || rustix::fs::access(file, Access::WRITE_OK).is_err())
}

/// Keeps key files and keyrings in step.
pub(crate) struct KeyFiles(Mutex<BTreeMap<PoolId, Record>>);

#[derive(Default)]
struct Record {
    file: Option<PathBuf>,
    /// The keys that the source had when it was last read.
    read: Vec<Key>,
    /// All keys that the pool has ever had.
    known: Vec<Key>,
    /// Those that a rotation has removed.
    replaced: Vec<Key>,
    /// The new key of the latest rotation, and the keys that it is to remove.
    latest: Option<Key>,
    outgoing: Vec<Key>,
    /// A command has changed the keys, and the read-only file may not show that yet.
    is_ahead_of_file: bool,
}

impl KeyFiles {
    pub(crate) fn new(pools: &[PoolConfig], files: &BTreeMap<PoolId, PathBuf>) -> Self {
        let record = |pool: &PoolConfig| {
            let (file, keys) = (files.get(&pool.id).cloned(), pool.keyring.keys());
            (pool.id, Record { file, read: keys.to_vec(), known: keys.to_vec(), ..Record::default() })
        };
        Self(Mutex::new(pools.iter().map(record).collect()))
    }

    fn with<T>(&self, id: PoolId, work: impl FnOnce(&mut Record) -> T) -> T {
        work(self.0.lock().entry(id).or_default())
    }

    pub(crate) fn file(&self, id: PoolId) -> Option<PathBuf> {
        self.with(id, |record| record.file.clone())
    }

    /// The other pools that use the same key file.
    pub(super) fn sharing(&self, id: PoolId) -> Vec<PoolId> {
        let files: Vec<_> =
            self.0.lock().iter().filter_map(|(id, it)| Some((*id, it.file.clone()?))).collect();
        let own = self.file(id).map(|file| without_links(&file));
        let shares = |(other, file): &(PoolId, PathBuf)| *other != id && Some(without_links(file)) == own;
        files.into_iter().filter(shares).map(|(other, _)| other).collect()
    }

    /// Applies the changes in the source to the keyring, and may return a warning. The changes of commands stay.
    pub(crate) fn apply(&self, pool: &Pool, keys: &[Key], file: Option<&Path>) -> Result<Option<String>> {
        self.with(pool.id(), |record| {
            let mut after = keys.to_vec();
            if let Some(file) = file {
                if record.file.as_deref() != Some(file) {
                    pool.set_key_file(savable(Some(file)).ok())?;
                }
                record.file = Some(file.to_owned());
                // A rotation may have written it since the whole configuration was read. A pipe is read only once.
                if file.is_file() {
                    after = read_keys(file)?.keys().to_vec();
                }
            }
            if after == record.read {
                return Ok(None);
            }
            if after.is_empty() {
                let text =
                    "its configuration no longer has keys; the current keys stay in use until the next start";
                return Ok(Some(text.to_owned()));
            }
            let (replaced, wanted): (Vec<_>, Vec<_>) =
                after.iter().cloned().partition(|it| record.replaced.contains(it));
            change_keyring(pool, &record.read, &wanted)?;
            record.learn(&after);
            record.read = after;
            if replaced.is_empty() {
                return Ok(None);
            }
            let source = file.map_or_else(|| "GOSSIP_KEY".to_owned(), |file| file.display().to_string());
            let (names, remedy) =
                (listed(replaced.iter().map(fingerprint)), record.remedy(pool.keys()?.first()));
            Ok(Some(format!("ignoring {names} in {source}: replaced by a rotation; {remedy}")))
        })
    }

    /// Notes a generated key. It fails if the pool has no file in which to save it.
    pub(super) fn announce(&self, id: PoolId, key: &Key) -> Result<(), String> {
        self.with(id, |record| {
            savable(record.file.as_deref())?;
            record.learn(std::slice::from_ref(key));
            record.latest = Some(key.clone());
            Ok(())
        })
    }

    /// Lets the pool move to a key that its operator has chosen, even if the key file is read-only.
    ///
    /// After a leak, the key must be replaced at once. A rotation to any other key still stops at such a file, because
    /// this machine's operator would not learn that the agent cannot restart.
    pub(super) fn allow_unsaved(&self, pool: &Pool, key: &Key) {
        self.with(pool.id(), |record| {
            if savable(record.file.as_deref()).is_ok_and(is_read_only) {
                pool.allow_unsaved_key(key.clone());
                record.is_ahead_of_file = true;
            }
        });
    }

    /// What the operator must do before the next start, if the pool's keys are not saved.
    pub(super) fn to_do(&self, pool: &Pool) -> Result<Option<String>> {
        let ring = pool.keys()?;
        Ok(self.with(pool.id(), |record| record.remaining_work(&ring)))
    }

    /// The new key of an unfinished rotation. Members refuse a different rotation for a while.
    pub(super) fn unfinished(&self, pool: &Pool) -> Option<Key> {
        let ring = pool.keys().ok()?;
        // Only the keys that the rotation has yet to remove count, and not those that were installed later.
        let is_unfinished = |record: &Record| record.outgoing.iter().any(|key| ring.contains(key));
        self.with(pool.id(), |record| {
            record.latest.clone().filter(|key| ring.contains(key) && is_unfinished(record))
        })
    }

    /// Notes a step of a rotation, and returns what is left to do by hand.
    ///
    /// `new` is the key of the rotation. By default, it is the key that was added last.
    pub(crate) fn follow(&self, pool: &Pool, new: Option<&Key>) -> Result<Option<String>> {
        let (ring, new) = self.with(pool.id(), |record| -> Result<_> {
            let ring = pool.keys()?;
            let new = new.or_else(|| ring.iter().rfind(|key| !record.known.contains(key)));
            let new = new.filter(|key| ring.contains(key)).cloned();
            if let Some(new) = &new {
                record.latest = Some(new.clone());
                record.outgoing = ring.iter().filter(|key| *key != new).cloned().collect();
            }
            record.learn(&ring);
            record.replaced = record.known.iter().filter(|key| !ring.contains(key)).cloned().collect();
            Ok((ring, new))
        })?;
        self.note_saved(pool)?;
        Ok(self.with(pool.id(), |record| match savable(record.file.as_deref()) {
            Err(why) => Some(format!("{why}; {}", record.remedy(new.as_ref().or_else(|| ring.first())))),
            Ok(_) => record.remaining_work(&ring),
        }))
    }

    /// Notes what the pool has written to its file, so that a reload doesn't mistake it for an edit.
    pub(super) fn note_saved(&self, pool: &Pool) -> Result<()> {
        let concerned = [vec![pool.id()], self.sharing(pool.id())].concat();
        let mut records = self.0.lock();
        let file = records.get(&pool.id()).and_then(|record| savable(record.file.as_deref()).ok());
        let Some(stored) = file.and_then(|file| read_keys(file.as_ref()).ok()) else { return Ok(()) };
        let ring = pool.keys()?;
        for (_, record) in records.iter_mut().filter(|(id, _)| concerned.contains(id)) {
            let is_accounted_for = |key: &&Key| ring.contains(key) || record.read.contains(key);
            record.read = stored.keys().iter().filter(is_accounted_for).cloned().collect();
        }
        Ok(())
    }
}

fn change_keyring(pool: &Pool, before: &[Key], after: &[Key]) -> Result<()> {
    let present = pool.keys()?;
    for key in after.iter().filter(|key| !before.contains(key) && !present.contains(key)) {
        pool.add_key(key.clone())?;
    }
    // A key that is still in the file, but no longer in the keyring, was removed by a command.
    let ring = pool.keys()?;
    let gone: Vec<_> = before.iter().filter(|key| !after.contains(key) && ring.contains(key)).collect();
    let mut primary = ring.first();
    if let Some(usable) = after.iter().find(|key| ring.contains(key))
        && (after.first() != before.first() || primary.is_some_and(|key| gone.contains(&key)))
    {
        pool.use_key(usable)?;
        primary = Some(usable);
    }
    for key in gone.into_iter().filter(|key| Some(*key) != primary) {
        pool.remove_key(key)?;
    }
    Ok(())
}

impl Record {
    fn learn(&mut self, keys: &[Key]) {
        for key in keys {
            if !self.known.contains(key) {
                self.known.push(key.clone());
            }
        }
    }

    fn remaining_work(&mut self, ring: &[Key]) -> Option<String> {
        let (why, stored) = match savable(self.file.as_deref()) {
            Err(why) => (why, self.read.clone()),
            Ok(file) if self.is_ahead_of_file => {
                let stored =
                    read_keys(file.as_ref()).map_or_else(|_| self.read.clone(), |it| it.keys().to_vec());
                (format!("{file} is read-only"), stored)
            }
            Ok(_) => return None,
        };
        let (first_stored, primary) = (stored.first()?, ring.first()?);
        let step = |verb: &str, key: &Key| format!("{verb} key {}", fingerprint(key));
        let mut steps: Vec<_> =
            ring.iter().filter(|key| !stored.contains(key)).map(|key| step("add", key)).collect();
        steps.extend(
            (first_stored != primary && ring.len() > 1).then(|| step("move", primary) + " to the top"),
        );
        steps.extend(stored.iter().filter(|key| !ring.contains(key)).map(|key| step("delete", key)));
        if steps.is_empty() {
            // While there are several keys, a rotation may still move ahead of the file.
            self.is_ahead_of_file &= ring.len() > 1;
            return None;
        }
        let (steps, place) = (steps.join(" and "), self.place());
        Some(format!("the change is not saved, because {why}; before the next start, {steps} {place}"))
    }

    fn remedy(&self, key: Option<&Key>) -> String {
        let (name, place) = (key.map(fingerprint).unwrap_or_default(), self.place());
        format!("put key {name} {place} before the next start, or the other members will refuse this node")
    }

    fn place(&self) -> &'static str {
        if self.file.as_deref().is_some_and(is_credential) {
            "where LoadCredential copies it from"
        } else {
            "there"
        }
    }
}
