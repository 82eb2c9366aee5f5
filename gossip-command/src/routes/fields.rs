//! The fields of a command's JSON object.

use std::time::Duration;

use gossip_core::AsyncPool;
use indexmap::IndexMap;
use serde::de::IgnoredAny;

use crate::api::limits::TimeLimit;
use crate::base::json::Object;
use crate::base::text::{Text, from_base64, quoted};
use crate::config::values::seconds_in;
use crate::http::messages::{HttpError, HttpResult};

pub(super) struct Fields(pub(super) Object);

impl Fields {
    pub(super) fn parse(body: &[u8]) -> HttpResult<Self> {
        match Object::parse(body) {
            Some(object) => Ok(Self(object)),
            None if body.is_empty() => Ok(Self(Object::new())),
            None if serde_json::from_slice::<IgnoredAny>(body).is_ok() => {
                Err(HttpError::bad_request("the body is not a JSON object"))
            }
            None => Err(HttpError::bad_request("the body is not JSON")),
        }
    }

    /// The error that a field breaks a rule. It shows the value.
    pub(super) fn wrong(&self, name: &str, rule: &str) -> HttpError {
        let value = match (self.0.get::<Text>(name), self.0.raw(name)) {
            (Some(text), _) => quoted(text),
            (None, json) => json.unwrap_or("missing").to_owned(),
        };
        HttpError::conflict(format!("{name} is {value}, {rule}"))
    }

    /// Text that isn't empty. It may be a member's name, which need not be UTF-8.
    pub(super) fn name(&self, name: &str) -> HttpResult<Text> {
        self.0
            .get::<Text>(name)
            .filter(|text| !text.is_empty())
            .ok_or_else(|| self.wrong(name, "must be text"))
    }

    /// Text that isn't empty.
    pub(super) fn text(&self, name: &str) -> HttpResult<String> {
        String::from_utf8(self.name(name)?.0)
            .map_err(|_| HttpError::conflict(format!("the {name} is not UTF-8")))
    }

    /// Bytes in base64. An error doesn't show them, because they may be a key.
    pub(super) fn data(&self, name: &str) -> HttpResult<Vec<u8>> {
        let text =
            self.0.get::<Text>(name).ok_or_else(|| HttpError::conflict(format!("{name} must be base64")))?;
        from_base64(text.0).ok_or_else(|| HttpError::conflict(format!("{name} is not base64")))
    }

    /// An optional flag.
    pub(super) fn flag(&self, name: &str) -> Option<bool> {
        if self.0.has(name) { self.0.get(name) } else { Some(false) }
    }

    /// A number, or text with a unit such as `1m30s`.
    pub(super) fn seconds(&self, name: &str) -> Option<f64> {
        let with_unit =
            self.0.get::<String>(name).filter(|text| text.trim_end().ends_with(char::is_alphabetic));
        with_unit.and_then(|text| seconds_in(&text)).or_else(|| self.0.get(name))
    }

    /// The optional field `timeout`.
    pub(super) fn timeout(&self, limit: TimeLimit) -> HttpResult<Duration> {
        let seconds =
            if self.0.has("timeout") { self.seconds("timeout").unwrap_or(f64::NAN) } else { limit.default };
        limit.check(seconds).map_err(|rule| self.wrong("timeout", &rule))
    }

    /// The pool with the optional field `headers`. An error doesn't show their values.
    pub(super) fn with_headers(&self, pool: &AsyncPool) -> HttpResult<AsyncPool> {
        if !self.0.has("headers") {
            return Ok(pool.clone());
        }
        let headers = self.0.get::<IndexMap<String, String>>("headers");
        let headers =
            headers.ok_or_else(|| HttpError::conflict("headers must be an object whose values are text"))?;
        Ok(pool.with_headers(headers)?)
    }
}
