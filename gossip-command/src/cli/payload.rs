//! The parts of a request or a publication, from the command line.

use std::time::Duration;

use gossip_core::{Headers, MAX_REQUEST_LEN, MAX_SUBJECT_LEN};
use indexmap::IndexMap;

use super::input::read_input;
use crate::api::limits::TimeLimit;
use crate::base::failure::{Failure, Result};
use crate::base::text::{Text, quoted};
use crate::output::characters::clean;

/// The most bytes of a request or a publication.
pub(super) const DATA_LIMIT: usize = MAX_REQUEST_LEN;

/// The option `--timeout`.
pub(super) fn timeout_of(given: Option<f64>, limit: TimeLimit) -> Result<Duration> {
    let seconds = given.unwrap_or(limit.default);
    // Only this format writes an extreme number with an exponent.
    let shown = format!("{seconds:?}");
    limit
        .check(seconds)
        .map_err(|rule| Failure::usage(format!("--timeout is {}, {rule}", shown.trim_end_matches(".0"))))
}

/// The bytes of an argument, or of standard input if it is missing or `-`. `what` names the thing that has the limit.
pub(super) fn data_of(given: Option<&Text>, what: &str) -> Result<Vec<u8>> {
    let data = match given {
        Some(text) if text != "-" => text.0.clone(),
        _ => read_input(DATA_LIMIT + 1)?,
    };
    if data.len() > DATA_LIMIT {
        return Err(Failure::failed(format!(
            "the data is longer than {DATA_LIMIT} bytes, the limit of {what}"
        )));
    }
    Ok(data)
}

/// The options `--header`. An error doesn't repeat an option, because its value may be a secret.
pub(super) fn headers_of(options: &[Text]) -> Result<IndexMap<&str, &str>> {
    let mut headers = IndexMap::new();
    for option in options {
        let option = option.as_str().ok_or_else(|| Failure::usage("--header: a header is not UTF-8"))?;
        let pair = option.split_once('=').filter(|(name, _)| !name.contains(':'));
        let (name, value) = pair.ok_or_else(|| {
            Failure::usage("--header must be NAME=VALUE, with an equals sign after the name")
        })?;
        if headers.insert(name.trim(), value).is_some() {
            return Err(Failure::usage(format!("--header {} is given twice", quoted(name.trim()))));
        }
    }
    Headers::new(&headers).map_err(|error| Failure::usage(format!("--header: {error}")))?;
    Ok(headers)
}

/// Checks an argument, so that a mistake is reported before standard input is read.
pub(super) fn subject_of(given: &Text, is_prefix: bool) -> Result<&str> {
    let subject = given.as_str().ok_or_else(|| Failure::usage("the subject is not UTF-8"))?;
    if subject.len() > MAX_SUBJECT_LEN {
        return Err(Failure::usage(format!(
            "the subject has {} bytes, must have at most {MAX_SUBJECT_LEN}",
            subject.len()
        )));
    }
    if subject.is_empty() && !is_prefix {
        return Err(Failure::usage("the subject is empty; only gossip subscribe --prefix accepts that"));
    }
    Ok(subject)
}

/// The text in quotes and with escapes, so that spaces and quotes in it cannot pass for its end.
pub(super) fn in_quotes(text: &str) -> String {
    format!("\"{}\"", clean(&text.replace('\\', "\\\\").replace('"', "\\\"")))
}
