//! Reads pages and source files, and picks text out of them.

use std::fs;
use std::path::{Path, PathBuf};

/// A page by its path from the root of the repository.
pub(crate) fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// The text between `open` and `close` in `text`, each time.
pub(crate) fn between<'a>(text: &'a str, open: &'a str, close: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(open).skip(1).filter_map(move |rest| rest.split_once(close)).map(|(inner, _)| inner)
}

/// The text between two of `mark` in `text`, each time.
pub(crate) fn quoted(text: &str, mark: char) -> impl Iterator<Item = &str> {
    text.split(mark).skip(1).step_by(2)
}

/// A page without its code blocks.
pub(crate) fn prose(page: &str) -> String {
    page.split("```").step_by(2).collect()
}

/// Every file in `folder` and below.
pub(crate) fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        // Links are not followed: the Python package has one to the manual.
        let folder = entry.file_type().unwrap().is_dir();
        if folder { sources(&entry.path(), found) } else { found.push(entry.path()) }
    }
}
