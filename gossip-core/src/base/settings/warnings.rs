//! Values that are valid, but often not what the user means.

use tracing::warn;

/// The warnings about one configuration. Its setter collects them, because there is no node with a log yet.
#[derive(Debug, Clone, Default)]
pub struct Warnings(Vec<(&'static str, Warning)>);

#[derive(Debug, Clone)]
pub(super) enum Warning {
    /// Usually from an unset variable in a start script.
    EmptyKeyFile,
    EmptyMapFile,
    /// Milliseconds, which the agent and Python would read as seconds.
    NoUnit(u64),
    /// Without its value, which may be a secret.
    IgnoredVariable {
        name: String,
        advice: String,
    },
}

impl Warnings {
    /// Only the last value of a key counts.
    pub(super) fn replace(&mut self, key: &'static str, warning: Option<Warning>) {
        self.0.retain(|(other, _)| *other != key);
        self.0.extend(warning.map(|warning| (key, warning)));
    }

    pub(crate) fn ignore_variable(&mut self, name: &str, advice: String) {
        self.0.push(("", Warning::IgnoredVariable { name: name.escape_debug().to_string(), advice }));
    }

    /// The warnings that environment variables can cause, for a binding that logs them itself.
    pub fn about_variables(&self) -> Vec<String> {
        let line = |(_, warning): &(_, Warning)| match warning {
            Warning::IgnoredVariable { name, advice } => {
                Some(format!("the variable {name} is ignored; {advice}"))
            }
            Warning::EmptyMapFile => {
                Some("map_file is empty, so the map is not saved; set it to a path, or leave it out".into())
            }
            Warning::EmptyKeyFile | Warning::NoUnit(_) => None,
        };
        self.0.iter().filter_map(line).collect()
    }

    pub(crate) fn log(&self) {
        for (key, warning) in &self.0 {
            match warning {
                Warning::EmptyKeyFile => warn!(
                    hint = "set key_file to the path of the keys, or leave it out; a pool without keys is not encrypted",
                    "key_file is empty"
                ),
                Warning::EmptyMapFile => warn!(
                    hint = "set map_file to a path on a lasting volume, or leave it out; without a file, the map is not saved",
                    "map_file is empty"
                ),
                Warning::IgnoredVariable { name, advice } => {
                    warn!(variable = %name, hint = advice, "an environment variable is ignored");
                }
                Warning::NoUnit(value) => warn!(
                    %key,
                    value,
                    hint = format!("write {value}s for seconds; for milliseconds, write {value}ms or set {key}_ms"),
                    "a duration has no unit and is read as milliseconds"
                ),
            }
        }
    }
}
