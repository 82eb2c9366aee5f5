//! `NAME.behind`, an empty file that exists while the map's file is [behind](crate::pool::machine).

use std::io::{self, ErrorKind};

use rustix::fs::{AtFlags, unlinkat};
use tracing::warn;

use super::disk::{self, LockedFile};

const SUFFIX: &str = ".behind";

/// A folder that can't be read fails the start elsewhere.
pub(super) fn find(map: &LockedFile) -> bool {
    map.has(&disk::with_suffix(&map.name, SUFFIX)).unwrap_or(true)
}

pub(super) fn set(map: &LockedFile, is_behind: bool) {
    if let Err(error) = change(map, is_behind) {
        warn!(
            path = %disk::with_suffix(&map.path, SUFFIX).display(), %error,
            hint = "check the volume; after a full stop, start all hosts together",
            "could not note whether this host has the latest map"
        );
    }
}

fn change(map: &LockedFile, is_behind: bool) -> io::Result<()> {
    let name = disk::with_suffix(&map.name, SUFFIX);
    if map.has(&name)? == is_behind {
        return Ok(());
    }
    let changed = if is_behind {
        map.create(&name).map(drop)
    } else {
        unlinkat(&map.folder, &name, AtFlags::empty()).map_err(io::Error::from)
    };
    match changed {
        // Another worker has done the same.
        Err(error) if matches!(error.kind(), ErrorKind::AlreadyExists | ErrorKind::NotFound) => Ok(()),
        changed => changed.and_then(|()| disk::sync_folder(&map.folder)),
    }
}
