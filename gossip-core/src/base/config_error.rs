//! The error of configuration checks: each problem with its field, value and rule.

use std::fmt;

use crate::base::secrets::hide_keys;

/// The rule that an unknown setting breaks. Its problem has the field `key`, after the argument of the setters.
const KNOWN_NAME: &str = "must be the name of a setting";

/// A value that cannot work.
///
/// Displayed as `probe_timeout is 2s, must be at most probe_interval (1s)`, or as `unknown setting "seed"`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The name of the setting, as in the manual. It is `key` if the name is unknown.
    pub field: &'static str,
    /// The value as the user wrote it, without secrets.
    pub value: String,
    /// The rule it breaks, with the limit: `must be at most 255 bytes`.
    pub rule: String,
}

impl Problem {
    fn new(field: &'static str, value: &str, rule: &str) -> Self {
        Self { field, value: hide_keys(value), rule: hide_keys(rule) }
    }
}

/// All problems of a configuration. Nothing has been changed or opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError(Vec<Problem>);

impl ConfigError {
    /// The error that `field` with this `value` breaks `rule`.
    pub fn new(field: &'static str, value: impl fmt::Display, rule: impl Into<String>) -> Self {
        Self(vec![Problem::new(field, &value.to_string(), &rule.into())])
    }

    /// The error that no setting has this `name`. The `remark` is appended to the message.
    #[doc(hidden)]
    pub fn unknown_setting(name: impl fmt::Display, remark: &str) -> Self {
        Self::new("key", name, format!("{KNOWN_NAME}{remark}"))
    }

    /// The first problem, in the order of the manual.
    pub fn first(&self) -> &Problem {
        &self.0[0]
    }

    /// Every problem, at least one.
    pub fn problems(&self) -> impl Iterator<Item = &Problem> {
        self.0.iter()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.rule.strip_prefix(KNOWN_NAME) {
            Some(remark) => write!(f, "unknown setting {}{remark}", self.value),
            None => write!(f, "{} is {}, {}", self.field, self.value, self.rule),
        }
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.first())?;
        self.problems().skip(1).try_for_each(|problem| write!(f, "; {problem}"))
    }
}

impl std::error::Error for ConfigError {}

/// Collects the problems of a configuration.
#[derive(Debug, Default)]
pub(crate) struct Problems(Vec<Problem>);

impl Problems {
    /// Adds a problem if the rule is `broken`.
    pub(crate) fn refuse(
        &mut self,
        broken: bool,
        field: &'static str,
        value: impl fmt::Display,
        rule: impl Into<String>,
    ) {
        if broken {
            self.0.push(Problem::new(field, &value.to_string(), &rule.into()));
        }
    }

    pub(crate) fn add(&mut self, error: ConfigError) {
        self.0.extend(error.0);
    }

    pub(crate) fn into_result(self) -> Result<(), ConfigError> {
        if self.0.is_empty() { Ok(()) } else { Err(ConfigError(self.0)) }
    }
}
