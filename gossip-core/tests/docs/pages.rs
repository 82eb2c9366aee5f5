//! Links, file names and tables in the pages are intact.

use std::fs;
use std::path::Path;

use crate::text::{between, prose, quoted, read, root, sources};

/// Every page of the project, by its path from the root.
pub(crate) fn pages() -> Vec<String> {
    let mut found = Vec::new();
    find_pages("", &mut found);
    found
}

/// Adds the pages in `folder`, which is empty or ends with a slash, and below it. A source archive has no git to list them.
fn find_pages(folder: &str, found: &mut Vec<String>) {
    for entry in fs::read_dir(root().join(folder)).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().to_string_lossy().into_owned();
        // Links are neither: the Python package has one to the manual.
        let kind = entry.file_type().unwrap();
        if kind.is_dir() && !is_foreign(&name, &entry.path()) {
            find_pages(&format!("{folder}{name}/"), found);
        } else if kind.is_file() && name.ends_with(".md") {
            found.push(format!("{folder}{name}"));
        }
    }
}

/// Whether a tool has filled the folder: a cache, a build, or installed packages.
fn is_foreign(name: &str, folder: &Path) -> bool {
    let marks = ["CACHEDIR.TAG", "CMakeCache.txt", "pyvenv.cfg"];
    name.starts_with('.')
        || ["target", "node_modules"].contains(&name)
        || marks.iter().any(|mark| folder.join(mark).exists())
}

#[test]
fn the_pages_of_all_folders_are_found() {
    let pages = pages();
    for page in ["README.md", "docs/guides/map.md", "design/LINKS.md", "gossip-core/tests/vectors/README.md"]
    {
        assert!(pages.iter().any(|found| found == page), "{page} is not in {pages:#?}");
    }
}

/// The anchor that a heading gets.
fn anchor(heading: &str) -> String {
    let kept = heading.trim().chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c.to_ascii_lowercase() }).collect()
}

/// Whether the file and the heading that `link` in the page `file` names exist.
fn resolves(file: &str, link: &str) -> bool {
    let (path, fragment) = link.split_once('#').unwrap_or((link, ""));
    let page = root().join(file);
    let target = if path.is_empty() { page } else { page.with_file_name(path) };
    if fragment.is_empty() {
        return target.exists();
    }
    let text = prose(&fs::read_to_string(target).unwrap_or_default());
    text.lines().any(|line| line.starts_with('#') && anchor(line.trim_start_matches('#')) == fragment)
}

#[test]
fn every_link_of_the_manual_leads_somewhere() {
    let mut links = Vec::new();
    for file in pages() {
        let prose = prose(&read(&file));
        let local = between(&prose, "](", ")").filter(|link| !link.contains("://"));
        links.extend(local.map(|link| (file.clone(), link.to_owned())));
    }
    assert!(links.len() > 20, "only {} links seen", links.len());
    links.retain(|(file, link)| !resolves(file, link));
    assert!(links.is_empty(), "broken links: {links:?}");
}

#[test]
fn the_files_that_contributors_are_sent_to_are_there() {
    let page = ["CONTRIBUTING.md", "tests/README.md", "design/CHANGES.md"].map(read).concat();
    let folders =
        ["", "gossip-core/src", "gossip-core/tests", "bindings/python/src"].map(|folder| root().join(folder));
    let is_file = |name: &&str| {
        let is_name = |c: char| c.is_ascii_alphanumeric() || "_-./".contains(c);
        name.contains('/') && name.chars().all(is_name) && !name.starts_with("target/")
    };
    let names: Vec<_> = quoted(&page, '`').filter(is_file).collect();
    for name in &names {
        assert!(
            folders.iter().any(|folder| folder.join(name).exists()),
            "a page for contributors names {name}, which is not there"
        );
    }
    assert!(names.len() > 20, "only {} names seen", names.len());
}

#[test]
fn every_page_that_the_source_names_is_there() {
    let mut files = Vec::new();
    for folder in [
        "gossip-command/src",
        "gossip-core/src",
        "gossip-core/tests",
        "gossip-ffi/src",
        "include",
        "bindings/python/src",
        "bench/harness",
    ] {
        sources(&root().join(folder), &mut files);
    }
    let mut seen = 0;
    for file in files {
        let text = fs::read_to_string(&file).unwrap_or_default();
        // Other projects have a folder `docs` too.
        let words = text.split_whitespace().filter(|word| !word.contains("://"));
        for page in words.flat_map(|word| between(word, "docs/", ".md")) {
            if page.chars().all(|c| c.is_ascii_lowercase() || matches!(c, '-' | '/')) {
                assert!(
                    root().join(format!("docs/{page}.md")).exists(),
                    "{}: docs/{page}.md",
                    file.display()
                );
                seen += 1;
            }
        }
    }
    assert!(seen > 40, "only {seen} seen");
}

#[test]
fn every_promise_cites_a_rule_or_a_page_that_is_there() {
    let table = read("gossip-core/tests/promises/table.rs");
    let rows = between(&table, "\npromises! {", "\n}").next().unwrap().lines();
    let sources: Vec<_> = rows.filter_map(|row| quoted(row, '"').next()).collect();
    assert!(sources.len() > 60, "only {} promises seen", sources.len());
    for page in sources.iter().filter(|source| !source.starts_with("rule ")) {
        assert!(root().join("docs").join(page).exists(), "a promise cites {page}");
    }
}

/// Packages install `docs` and `examples` side by side, without the rest of the repository.
#[test]
fn links_work_in_the_installed_manual() {
    let (mut outside, mut seen) = (Vec::new(), 0);
    for file in pages().iter().filter(|file| file.starts_with("docs/")) {
        let prose = prose(&read(file));
        let to_root = format!("]({}", "../".repeat(file.matches('/').count()));
        let (examples, others): (Vec<_>, Vec<_>) =
            between(&prose, &to_root, ")").partition(|link| link.starts_with("examples"));
        seen += examples.len();
        outside.extend(others.iter().map(|link| format!("{file}: {link}")));
    }
    assert!(seen > 20, "only {seen} links to the examples seen");
    assert!(outside.is_empty(), "not installed, so name them without a link: {outside:#?}");
}

#[test]
fn the_index_lists_every_page() {
    for folder in ["docs/", "design/"] {
        let index = read(&format!("{folder}README.md"));
        for file in pages() {
            let Some(name) = file.strip_prefix(folder).filter(|name| *name != "README.md") else { continue };
            assert!(index.contains(&format!("]({name})")), "{folder}README.md does not list {file}");
        }
    }
}

#[test]
fn the_index_of_the_examples_lists_every_program() {
    let index = read("examples/README.md");
    for language in ["c", "cpp", "python", "rust"] {
        for entry in fs::read_dir(root().join("examples").join(language)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if [".c", ".cpp", ".py", ".rs"].iter().any(|suffix| name.ends_with(suffix)) && name != "run.rs" {
                assert!(index.contains(&format!("]({language}/{name})")), "{language}/{name} is not listed");
            }
        }
    }
}

#[test]
fn every_row_of_a_table_has_as_many_cells_as_its_head() {
    let cells = |row: &str| row.replace("\\|", "").matches('|').count();
    let is_row = |line: &str| line.starts_with('|');
    for file in pages() {
        let prose = prose(&read(&file));
        let lines: Vec<_> = prose.lines().map(str::trim).collect();
        for table in lines.chunk_by(|a, b| is_row(a) && is_row(b)).filter(|lines| is_row(lines[0])) {
            assert!(table.get(1).is_some_and(|row| row.contains("---")), "{file}: no head: {}", table[0]);
            for row in table {
                assert_eq!(cells(row), cells(table[0]), "{file}: {row}");
            }
        }
    }
}

/// Readers copy from the installed manual, which is plain text. There, the escape of a bar in a table is a part of the code.
#[test]
fn code_has_no_escapes_of_markdown() {
    for file in pages().iter().filter(|file| file.starts_with("docs/")) {
        let prose = prose(&read(file));
        let escaped: Vec<_> = quoted(&prose, '`').filter(|code| code.contains("\\|")).collect();
        assert!(escaped.is_empty(), "{file}: move {escaped:?} out of the table");
    }
}

#[test]
fn code_fences_pair_up() {
    for file in pages() {
        let page = read(&file);
        let fences: Vec<_> = page.lines().map(str::trim).filter(|line| line.starts_with("```")).collect();
        assert!(fences.chunks(2).all(|pair| pair.get(1) == Some(&"```")), "{file}");
    }
}
