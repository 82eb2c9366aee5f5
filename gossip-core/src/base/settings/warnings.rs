//! Values that are valid, but often not what the user means.

use tracing::warn;

/// The warnings about one configuration. Its setter collects them, because there is no node with a log yet.
#[derive(Debug, Clone, Default)]
pub struct Warnings {
    /// Names and advice. A value is never kept, because it may be a secret.
    ignored_variables: Vec<(String, String)>,
    /// Usually from an unset variable in a start script.
    has_empty_map_file: bool,
}

impl Warnings {
    /// Only the last value counts.
    pub(super) fn note_map_file(&mut self, path: &str) {
        self.has_empty_map_file = path.is_empty();
    }

    pub(crate) fn ignore_variable(&mut self, name: &str, advice: String) {
        self.ignored_variables.push((name.escape_debug().to_string(), advice));
    }

    /// The warnings that environment variables can cause, for a binding that logs them itself.
    pub fn about_variables(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (name, advice) in &self.ignored_variables {
            lines.push(format!("the variable {name} is ignored; {advice}"));
        }
        if self.has_empty_map_file {
            lines
                .push("map_file is empty, so the map is not saved; set it to a path, or leave it out".into());
        }
        lines
    }

    pub(crate) fn log(&self) {
        for (name, advice) in &self.ignored_variables {
            warn!(variable = %name, hint = advice, "an environment variable is ignored");
        }
        if self.has_empty_map_file {
            warn!(
                hint = "set map_file to a path on a lasting volume, or leave it out; without a file, the map is not saved",
                "map_file is empty"
            );
        }
    }
}
