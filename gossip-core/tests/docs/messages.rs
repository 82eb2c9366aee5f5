//! The warnings and errors that the manual quotes are those of the source.

use std::fs;

use crate::text::{quoted, read, root, sources};

/// The text between the parentheses of a macro; `rest` starts after the opening one.
fn arguments(rest: &str) -> &str {
    let (mut depth, mut quoted, mut escaped) = (1, false, false);
    for (at, letter) in rest.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => quoted = !quoted,
            '(' if !quoted => depth += 1,
            ')' if !quoted => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return &rest[..at];
        }
    }
    rest
}

/// The message in the arguments of a log macro: the first text that is not the value of a field.
fn message(arguments: &str) -> Option<&str> {
    let pieces: Vec<_> = arguments.split('"').collect();
    let is_field =
        |before: &str| ["=", "hint:", "reason:"].iter().any(|end| before.trim_end().ends_with(end));
    pieces.as_chunks().0.iter().find(|[before, _]| !is_field(before)).map(|&[_, text]| text)
}

/// The arguments of each call that logs a warning.
fn warnings() -> Vec<String> {
    let mut files = Vec::new();
    sources(&root().join("gossip-core/src"), &mut files);
    let texts: Vec<_> = files.iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    let code = texts.iter().map(|text| text.split("mod tests {").next().unwrap_or_default());
    let calls = code.flat_map(|text| {
        ["warn_limited!(", "warn!("].into_iter().flat_map(|name| text.split(name).skip(1).map(arguments))
    });
    calls.filter(|call| message(call).is_some()).map(str::to_owned).collect()
}

#[test]
fn every_warning_has_a_hint() {
    let mut warnings = warnings();
    assert!(warnings.len() > 30, "only {} warnings seen", warnings.len());
    warnings.retain(|call| !call.contains("hint"));
    assert!(warnings.is_empty(), "say what to do in the field `hint`: {warnings:#?}");
}

#[test]
fn the_symptoms_quote_warnings_that_exist() {
    let (page, warnings) = (read("docs/operations/troubleshooting.md"), warnings());
    let (symptoms, _) = page.split_once("\n## ").unwrap();
    let mut quotes: Vec<_> = quoted(symptoms, '"').collect();
    assert!(quotes.len() > 15, "only {} warnings seen", quotes.len());
    quotes.retain(|quote| !warnings.iter().filter_map(|call| message(call)).any(|text| text.contains(quote)));
    assert!(
        quotes.is_empty(),
        "docs/operations/troubleshooting.md quotes warnings that do not exist: {quotes:#?}"
    );
}

/// The texts in the first column of the table of error messages.
fn listed_errors() -> Vec<String> {
    let page = read("docs/operations/troubleshooting.md");
    let section = page.split("\n## ").find(|section| section.starts_with("Error messages")).unwrap();
    let cells = section.lines().filter_map(|row| row.split('|').nth(1));
    cells.flat_map(|cell| quoted(cell, '"')).map(str::to_owned).collect()
}

/// The format strings of the `#[error]` attributes in `source`.
fn error_formats(source: &str) -> Vec<String> {
    let attributes = source.split("#[error(").skip(1).map(|rest| arguments(rest).replace("\\\"", "'"));
    attributes.filter_map(|attribute| quoted(&attribute, '"').next().map(str::to_owned)).collect()
}

/// Whether `format` contains `quote`, in which `…` stands for any text.
fn contains(format: &str, quote: &str) -> bool {
    quote.split('…').try_fold(format, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

#[test]
fn every_listed_error_is_in_the_source() {
    let mut files = Vec::new();
    sources(&root().join("gossip-core/src"), &mut files);
    let mut formats: Vec<_> =
        files.iter().flat_map(|file| error_formats(&fs::read_to_string(file).unwrap())).collect();
    // A macro writes the attributes of this file.
    formats.extend(quoted(&read("gossip-core/src/wire/error.rs"), '"').map(str::to_owned));

    let mut listed = listed_errors();
    assert!(listed.len() > 20, "only {} errors seen", listed.len());
    listed.retain(|quote| !formats.iter().any(|format| contains(format, quote)));
    assert!(
        listed.is_empty(),
        "docs/operations/troubleshooting.md quotes errors that do not exist: {listed:#?}"
    );
}
