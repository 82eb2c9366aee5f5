//! Keeps the map when a rename removes the old file and then fails, as Linux's SMB client can (`cifs_rename2`).
//!
//! The temporary file is then the only copy, and the next save or start would remove it. So it becomes `NAME.rescued`,
//! and nothing is restored or saved until that has the name of the map's file again.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, OFlags, renameat, unlinkat};
use tracing::warn;

use super::disk::{self, DAMAGED, LockedFile};
use super::turn;
use crate::net::failure::file_answer;
use crate::pool::machine::map_file::HEADER_LEN;

const SUFFIX: &str = ".rescued";

/// In the folders that releases up to 0.2.0 have stored, the only copy can have this suffix.
const STORED_TEMPORARY: &str = ".tmp";

type Fill<'a> = &'a dyn Fn(&mut dyn Write) -> io::Result<()>;

/// Call it when the rename of `temporary` has removed the old file. Returns the name that the only copy has now.
pub(super) fn keep(map: &LockedFile, temporary: &Path, fill: Fill<'_>) -> PathBuf {
    let rescued = disk::with_suffix(&map.name, SUFFIX);
    // This rename fails too if another program has the temporary file open.
    if renameat(&map.folder, temporary, &map.folder, &rescued).is_err() && copy(map, &rescued, fill).is_err()
    {
        return temporary.to_owned();
    }
    let _ = disk::sync_folder(&map.folder);
    rescued
}

/// An unfinished copy stays, because it shows other processes that the temporary file is needed.
fn copy(map: &LockedFile, name: &Path, fill: Fill<'_>) -> io::Result<()> {
    let file = map.create(name)?;
    fill(&mut &*file).and_then(|()| file.sync_all()).inspect_err(|_| _ = file.set_len(0))
}

/// The temporary file of which `copy` has only the beginning. The time in the header identifies a save.
fn original_of(map: &LockedFile, copy: &Path) -> io::Result<Option<PathBuf>> {
    let inspect = |name: &Path| -> io::Result<_> {
        let (file, mut header) = (disk::open(&map.folder, name, OFlags::NOFOLLOW)?, Vec::new());
        (&*file).take(HEADER_LEN as u64).read_to_end(&mut header)?;
        Ok((file.metadata()?.len(), header))
    };
    let Some((copied, start)) = file_answer(inspect(copy))? else { return Ok(None) };
    let mut names = disk::numbered_files(&map.folder, &map.name, turn::INFIX)?;
    names.push(disk::with_suffix(&map.name, STORED_TEMPORARY));
    for name in names {
        if file_answer(inspect(&name))?
            .is_some_and(|(len, header)| len > copied && header.starts_with(&start))
        {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Repeats the rename, if one has failed in any process. Call it before the file is restored or replaced.
pub(super) fn complete(map: &mut LockedFile) -> io::Result<()> {
    let rescued = disk::with_suffix(&map.name, SUFFIX);
    let original = if map.has(&map.name)? { None } else { original_of(map, &rescued)? };
    let is_unfinished = original.is_some();
    let copy = original.or_else(|| map.only_copy.clone()).unwrap_or_else(|| rescued.clone());
    if map.has(&copy)? {
        let target =
            if map.has(&map.name)? { disk::random_name(&map.name, DAMAGED)? } else { map.name.clone() };
        match renameat(&map.folder, &copy, &map.folder, &target) {
            Err(error) if target == map.name && map.has(&copy)? => return Err(explain(&copy, &error.into())),
            Ok(()) if target != map.name => warn!(
                kept = %map.path.with_file_name(target).display(),
                hint = "if the map lacks entries, restore that file; otherwise delete it",
                "a copy of the map from a failed save has been set aside, because there is another map file"
            ),
            Ok(()) if is_unfinished => _ = unlinkat(&map.folder, &rescued, AtFlags::empty()),
            // Another worker may have renamed it.
            _ => {}
        }
    }
    map.only_copy = None;
    Ok(())
}

pub(super) fn explain(copy: &Path, error: &io::Error) -> io::Error {
    io::Error::new(
        error.kind(),
        format!("the only copy of the map is {copy:?}, which cannot be renamed: {error}"),
    )
}
