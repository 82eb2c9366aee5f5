//! Compares a key file with the keys of its running pool, because a tool may have put an old version of the file back.
//!
//! The pool keeps its keys, and leaves the file alone: the operator may have changed it for the next start. But after a
//! rotation, the keys in use may exist only in memory, so that no new node could join. The pool therefore writes a *rescue copy*
//! of them beside the file, and deletes that copy when the file matches again.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::{fs, io};

use sha2::{Digest, Sha256};

use super::format::KeyText;
use super::{KeyFile, disk};
use crate::base::lock::lock;
use crate::wire::keyring::{Key, Keyring};

/// Why a node that starts with the key file could not join the running pool.
pub(crate) struct Mismatch {
    pub(crate) path: PathBuf,
    pub(crate) why: &'static str,
    /// The path of the rescue copy, or why there is none.
    pub(crate) copy: String,
}

/// What the earlier checks have left behind.
#[derive(Default)]
pub(super) struct CheckHistory {
    /// The keys that the file didn't match at the latest check.
    unmatched: Option<Keyring>,
    copy: Option<PathBuf>,
}

impl CheckHistory {
    fn remove_copy(&mut self) {
        if let Some(copy) = self.copy.take() {
            // The operator or another worker may have removed it already.
            let _ = fs::remove_file(copy);
        }
    }
}

impl KeyFile {
    /// Reports a mismatch if the previous check has found it too. A file differs briefly while a tool replaces it, or while
    /// the pools that share it change their keys. An error says nothing about the file's keys. It waits for the disk.
    pub(crate) fn check(&self) -> io::Result<Option<Mismatch>> {
        if root_folder() != self.root {
            return Err(io::Error::other("the program has changed its root folder"));
        }
        let in_use = self.keyring();
        let content = match disk::read(&self.path) {
            // It is a link without a target.
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            content => content?,
        };
        let flaw = flaw_of(content.as_ref().map(|data| &data[..]), &in_use);
        let mut history = lock(&self.history);
        let (Some(why), Some(primary)) = (flaw, in_use.primary()) else {
            history.unmatched = None;
            history.remove_copy();
            return Ok(None);
        };
        if history.unmatched.as_ref() != Some(&in_use) {
            history.unmatched = Some(in_use);
            return Ok(None);
        }
        let copy = match self.write_copy(primary, &in_use) {
            Ok(copy) => {
                if history.copy.as_ref() != Some(&copy) {
                    history.remove_copy();
                }
                history.copy.insert(copy).display().to_string()
            }
            Err(error) => format!("none, because {error}"),
        };
        Ok(Some(Mismatch { path: self.path.clone(), why, copy }))
    }

    /// The name has the fingerprint, because the workers that share the file may have different keys.
    fn write_copy(&self, primary: &Key, keys: &Keyring) -> io::Result<PathBuf> {
        // A pool has never saved a key in such a file. So the operator has the key, and may want it on no disk of this host.
        if !disk::is_writable(&self.path) {
            return Err(io::Error::other("the key file is missing or read-only"));
        }
        let copy = disk::real_path(&self.path)?.with_added_extension(fingerprint(primary));
        if !copy.try_exists()? {
            disk::create(&copy, &KeyText::default().with_keys(keys))
                .map_err(|error| io::Error::other(format!("it cannot be written: {error}")))?;
        }
        Ok(copy)
    }
}

/// The device and the inode.
pub(super) fn root_folder() -> Option<(u64, u64)> {
    fs::metadata("/").ok().map(|root| (root.dev(), root.ino()))
}

/// A new node must be able to read the pool's messages, and the pool must be able to read the new node's.
fn flaw_of(content: Option<&[u8]>, in_use: &Keyring) -> Option<&'static str> {
    let Some(content) = content else { return Some("it does not exist") };
    let Ok(stored) = KeyText::parse(content).map(|text| text.keyring()) else { return Some("it is invalid") };
    if !stored.contains(in_use.primary()?) {
        return Some("it lacks the key in use");
    }
    (!in_use.contains(stored.primary()?)).then_some("this node does not accept its first key")
}

/// As `gossip keys list` prints it.
fn fingerprint(key: &Key) -> String {
    let digest = Sha256::new().chain_update(b"gossip key fingerprint\0").chain_update(key.as_bytes());
    digest.finalize()[..8].iter().map(|byte| format!("{byte:02x}")).collect()
}
