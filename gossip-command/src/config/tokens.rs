//! The tokens of the HTTP interface. They come from files and the environment, and never from the command line.
//!
//! People put quotes around a token, or a comment after it, as in a key file. But clients such as Prometheus send a token
//! file as it is, and `"` and `#` are valid in a token. So the agent accepts a token both with and without them.

use std::path::Path;

use subtle::ConstantTimeEq;

use super::encoding::decode_lossy;
use super::files::{exists, read_secret, user_id};
use crate::base::failure::{Failure, Result};
use crate::base::random::random_bytes;
use crate::base::text::to_hex;

pub(super) const TOKEN_LENGTH: usize = 16;
/// Editors and web pages leave these characters in copied text, and `trim` keeps them.
const INVISIBLE: [char; 3] = ['\u{feff}', '\u{200b}', '\u{2060}'];

/// A random token that needs no escapes in a URL or a shell.
pub(crate) fn new_token() -> Result<String> {
    Ok(to_hex(&random_bytes(24)?))
}

/// The token of a file. `source` is the option or setting that has named the file.
pub(crate) fn read_token(path: &Path, source: &str) -> Result<String> {
    // Any text can be a token, so a path that leads nowhere may be one.
    if !exists(path) {
        return Err(Failure::usage(format!(
            "{source} names no file that user id {} can find; give it the path of a token file. Its value is not \
             shown, because it may be the token itself",
            user_id()
        )));
    }
    // Tokens are ASCII, but comments may be in any code page.
    parse_token(&decode_lossy(&read_secret(path, "token file")?), &format!("token file {}", path.display()))
}

/// Checks that a token is valid in an HTTP header. An error never contains the token.
pub(crate) fn parse_token(text: &str, source: &str) -> Result<String> {
    let text = text.replace(INVISIBLE, "");
    let mut lines: Vec<_> = text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
    if lines.len() > 1 {
        lines.retain(|line| !line.starts_with('#'));
    }
    let Some(&line) = lines.first() else {
        return Err(Failure::usage(format!(
            "{source} contains no token; create one with: gossip keys generate"
        )));
    };
    let token = if fits_header(line) { line } else { bare_token(line) };
    if lines.len() > 1 || !fits_header(token) {
        return Err(Failure::usage(format!("{source} must contain only the token: one line of ASCII")));
    }
    Ok(token.to_owned())
}

fn fits_header(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// The token without quotes and a comment, unless too little would be left.
pub(super) fn bare_token(token: &str) -> &str {
    Some(stripped(token)).filter(|bare| bare.len() >= TOKEN_LENGTH).unwrap_or(token)
}

fn stripped(token: &str) -> &str {
    if let Some(inner) = between_quotes(token) {
        return inner.trim();
    }
    // A comment follows a space, or the padding of a generated token.
    let begins_comment =
        |at: &usize| token[..*at].ends_with(|before: char| before.is_whitespace() || before == '=');
    let end = token.match_indices('#').map(|(at, _)| at).find(begins_comment);
    token[..end.unwrap_or(token.len())].trim()
}

/// The text up to the first closing quote that only a comment follows.
fn between_quotes(token: &str) -> Option<&str> {
    let quote = token.chars().next().filter(|first| matches!(first, '"' | '\''))?;
    let rest = &token[1..];
    let closes = |at: &usize| matches!(rest[at + 1..].trim_start().chars().next(), None | Some('#'));
    rest.match_indices(quote).map(|(at, _)| at).find(closes).map(|end| &rest[..end])
}

/// Whether a client has sent the token, with or without quotes and a comment.
pub(crate) fn is_token(given: &[u8], token: &str) -> bool {
    bare_token(&String::from_utf8_lossy(given)).as_bytes().ct_eq(bare_token(token).as_bytes()).into()
}

/// A warning if the token can be read in two ways.
pub(super) fn token_warning(token: &str, name: &str) -> Option<String> {
    let start = format!("the {name} seems to have quotes or a comment");
    if bare_token(token) != token {
        return Some(format!("{start}; it is accepted with and without them"));
    }
    (stripped(token) != token).then(|| {
        format!(
            "{start}; clients must send them too, because the rest has fewer than {TOKEN_LENGTH} characters"
        )
    })
}
