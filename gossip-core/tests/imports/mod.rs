//! Finds the imports between the crate's source files, by reading their text.
//!
//! A file is identified by its path without `.rs`, and a `mod.rs` by its folder. Unit tests are ignored, because they
//! may import anything.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Files that only unit tests compile.
const TEST_FILES: [&str; 3] = ["swim/tests/announcements", "swim/tests/scenarios", "swim/tests/vectors"];

/// Each file with the files that it names.
pub(crate) struct Imports(BTreeMap<String, BTreeSet<String>>);

/// The code of each file, without comments and unit tests.
pub(crate) fn sources() -> BTreeMap<String, String> {
    let mut sources = BTreeMap::new();
    read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), "", &mut sources);
    sources
}

impl Imports {
    pub(crate) fn of_the_crate() -> Self {
        let sources = sources();
        let names: BTreeSet<String> = sources.keys().cloned().collect();
        let used = |(file, text): (&String, &String)| (file.clone(), targets(file, text, &names));
        Self(sources.iter().map(used).collect())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &BTreeSet<String>)> {
        self.0.iter()
    }

    /// The files of one folder, and what they name of it.
    pub(crate) fn within(&self, folder: &str) -> BTreeMap<String, BTreeSet<String>> {
        let inside = |file: &String| file.split('/').next() == Some(folder);
        let files = self.iter().filter(|(file, _)| inside(file));
        files
            .map(|(file, used)| (file.clone(), used.iter().filter(|file| inside(file)).cloned().collect()))
            .collect()
    }
}

/// The files that reach themselves through a file of another folder, grouped by circle.
pub(crate) fn circles(imports: &BTreeMap<String, BTreeSet<String>>) -> Vec<Vec<String>> {
    let reached: BTreeMap<&String, BTreeSet<&String>> =
        imports.keys().map(|file| (file, reachable(file, imports))).collect();
    let mut found: Vec<Vec<String>> = Vec::new();
    for (file, reach) in &reached {
        if reach.contains(file) && !found.iter().flatten().any(|known| known == *file) {
            let circle = reach.iter().filter(|other| reached[**other].contains(file));
            found.push(circle.map(|other| (*other).clone()).collect());
        }
    }
    // A module with submodules belongs to their folder.
    let folder = |file: &String| match imports.keys().any(|other| other.starts_with(&format!("{file}/"))) {
        true => file.clone(),
        false => file.rsplit_once('/').unwrap_or_default().0.to_owned(),
    };
    found.retain(|circle| circle.iter().any(|file| folder(file) != folder(&circle[0])));
    found
}

fn reachable<'a>(from: &str, imports: &'a BTreeMap<String, BTreeSet<String>>) -> BTreeSet<&'a String> {
    let mut reached = BTreeSet::new();
    let mut open: Vec<&String> = imports[from].iter().collect();
    while let Some(file) = open.pop() {
        if reached.insert(file) {
            open.extend(&imports[file]);
        }
    }
    reached
}

fn read(folder: &Path, name: &str, found: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default();
        let inner = if name.is_empty() { stem.to_owned() } else { format!("{name}/{stem}") };
        if path.is_dir() {
            read(&path, &inner, found);
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && !TEST_FILES.contains(&inner.as_str())
        {
            let module = if stem == "mod" { name.to_owned() } else { inner };
            found.insert(module, production(&fs::read_to_string(&path).unwrap()));
        }
    }
}

/// The text without comments and unit tests.
pub(crate) fn production(text: &str) -> String {
    let mut parts = text.split("#[cfg(test)]\nmod tests {");
    let mut code = parts.next().unwrap_or_default().to_owned();
    // In formatted code, only the module's closing brace has no indentation.
    code.extend(parts.filter_map(|part| Some(part.split_once("\n}")?.1)));
    code.lines().map(|line| line.split("//").next().unwrap_or_default()).collect::<Vec<_>>().join("\n")
}

/// The files that a text names, in `use` declarations and in paths within the code.
fn targets(file: &str, text: &str, files: &BTreeSet<String>) -> BTreeSet<String> {
    let mut paths = Vec::new();
    for (place, _) in text.match_indices("use ") {
        if text[..place].chars().next_back().is_none_or(|before| before.is_whitespace()) {
            let tree = text[place + 4..].split(';').next().unwrap_or_default();
            spread("", &tree.split_whitespace().collect::<Vec<_>>().join(" "), &mut paths);
        }
    }
    for root in ["crate::", "super::"] {
        // In `super::super::` the first one begins the path, and `pub(in crate::...)` uses nothing.
        let begins = |place: usize| !["super::", "(in "].iter().any(|before| text[..place].ends_with(before));
        let starts = text.match_indices(root).filter(|(place, _)| begins(*place));
        paths.extend(starts.map(|(place, _)| path_at(&text[place..])));
    }
    let found = paths.iter().filter_map(|path| resolve(file, path, files));
    found.filter(|target| target != file).collect()
}

/// The path at the start of a text.
fn path_at(text: &str) -> String {
    text.chars().take_while(|letter| letter.is_alphanumeric() || "_:".contains(*letter)).collect()
}

/// Writes out `a::{b, c::{d, e}}` as one path each.
fn spread(before: &str, tree: &str, paths: &mut Vec<String>) {
    let Some((path, inner)) = tree.split_once('{') else {
        paths.push(format!("{before}{}", path_at(tree.trim())));
        return;
    };
    let before = format!("{before}{}", path.trim());
    let (mut depth, mut start) = (0, 0);
    for (place, letter) in inner.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth > 0 => depth -= 1,
            ',' | '}' if depth == 0 => {
                spread(&before, &inner[start..place], paths);
                start = place + 1;
                if letter == '}' {
                    return;
                }
            }
            _ => {}
        }
    }
}

/// The deepest file on a path, as `file` names it.
fn resolve(file: &str, path: &str, files: &BTreeSet<String>) -> Option<String> {
    let mut place: Vec<&str> = file.split('/').collect();
    let mut words = path.split("::").filter(|word| !word.is_empty()).peekable();
    match words.peek() {
        Some(&"crate") => {
            words.next();
            place.clear();
        }
        Some(&("super" | "self")) => {}
        Some(&child) if files.contains(&format!("{file}/{child}")) => {}
        _ => return None,
    }
    let mut target = None;
    for word in words {
        match word {
            "self" => {}
            "super" => {
                place.pop();
            }
            word => place.push(word),
        }
        target = files.get(&place.join("/")).or(target);
        if word != "super" && word != "self" && !files.contains(&place.join("/")) {
            break;
        }
    }
    target.cloned()
}
