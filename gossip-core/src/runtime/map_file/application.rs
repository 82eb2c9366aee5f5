//! Keeps a second application away from a map file.
//!
//! The saver writes its seed port and its label, which is the application's name, into `NAME.saver`. That note isn't a part
//! of the map's file, so any application can open a copy.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::OFlags;

use super::disk::{self, SAVER};
use super::{name_of, problem, unreadable};
use crate::base::config_error::ConfigError;
use crate::net::failure::file_answer;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::labels::Labels;

/// The seed port comes first in the note.
const LABEL_AT: usize = size_of::<u16>();

/// Fails if the file at `path` belongs to an application whose label the pool doesn't accept.
pub(super) fn check(
    config: &PoolConfig,
    is_shared: bool,
    folder: &File,
    path: &Path,
) -> Result<(), ConfigError> {
    let Labels { own, next, former } = config.labels();
    // An agent without a name can turn any file into a dump. Its lock shows that no worker is using the file.
    if !is_shared && own.is_empty() {
        return Ok(());
    }
    let Some(owner) = read_label(folder, name_of(path)).map_err(|error| unreadable(path, &error))? else {
        return Ok(());
    };
    // A pool without a label names no application. Some stored notes also lack a label that was a part of the framing.
    if owner.is_empty() || [Some(own), next, former].into_iter().flatten().any(|label| label == owner) {
        return Ok(());
    }
    let (owner, note) = (String::from_utf8_lossy(&owner), disk::with_suffix(path, SAVER));
    let flaw = format!(
        "belongs to another application, {owner:?}; give each application its own file. If you have renamed that \
         application, stop its processes on this host and delete {note:?}, or set former_label to {:?}",
        format!("label:{owner}")
    );
    Err(problem(path, &flaw))
}

/// Whether the note still has the name that the application had before it was renamed.
pub(super) fn has_former_name(config: &PoolConfig, folder: &File, path: &Path) -> bool {
    let noted = read_label(folder, name_of(path)).ok().flatten();
    config.labels().former.is_some_and(|former| noted.is_some_and(|noted| former == noted))
}

fn read_label(folder: &File, map: &Path) -> io::Result<Option<Vec<u8>>> {
    let mut note = [0; 512];
    let opened = disk::open(folder, &disk::with_suffix(map, SAVER), OFlags::NOFOLLOW);
    let len = file_answer(opened.and_then(|file| file.read_at(&mut note, 0)))?.unwrap_or(0);
    Ok(note.get(LABEL_AT..len).map(<[u8]>::to_vec))
}

pub(super) fn write_note(file: &File, seed_port: u16, label: &[u8]) -> io::Result<()> {
    let note = [&seed_port.to_be_bytes(), label].concat();
    if file.metadata()?.len() != note.len() as u64 {
        file.set_len(0)?;
    }
    disk::write_if_changed(file, &note, 0)
}
