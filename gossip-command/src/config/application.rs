//! The settings of a worker, for the option `--app`.

use std::env;
use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use gossip_core::ConnectSettings;
use sha2::{Digest, Sha256};

use crate::base::failure::{Failure, Result};
use crate::base::text::to_hex;

/// The limit on the leave of a worker, as in `connect`.
pub(crate) const WORKER_LEAVE_TIMEOUT: Duration = Duration::from_millis(3500);

/// `gossip.testing.isolated` in Python sets it to a folder. A command that a test starts must join that test's pool, and
/// not the developer's own.
const ISOLATED: &str = "GOSSIP_TEST_ISOLATED";

/// These settings would connect an isolated pool with a real one.
const OF_DEPLOYMENT: [&str; 8] = [
    "seeds",
    "keys",
    "key_file",
    "min_hosts",
    "min_members",
    "worker_ports",
    "advertise_addr",
    "cidrs_allowed",
];

/// The defaults of `connect`, then its variables, then `arguments`.
pub(crate) fn worker_settings(app: &str, arguments: &[(&str, &str)]) -> Result<ConnectSettings> {
    let settings = match env::var_os(ISOLATED).filter(|folder| !folder.is_empty()) {
        Some(folder) => isolated(app, arguments, &folder),
        None => ConnectSettings::read(app, arguments, env::vars_os()),
    };
    settings.map_err(|error| Failure::usage(error.to_string()))
}

/// It must agree with `_isolated` in `gossip/_workers/app_settings.py`.
fn isolated(
    app: &str,
    arguments: &[(&str, &str)],
    folder: &OsString,
) -> Result<ConnectSettings, gossip_core::ConfigError> {
    let digest = Sha256::digest([folder.as_encoded_bytes(), b"/", app.as_bytes()].concat());
    let [second, third, fourth] = [0, 1, 2].map(|at| 1 + digest[at] % 254);
    let (address, label) = (format!("127.{second}.{third}.{fourth}"), to_hex(&digest[..8]));
    let map_file = Path::new(folder).join(&label).to_string_lossy().into_owned();
    let mut all: Vec<_> =
        arguments.iter().copied().filter(|(name, _)| !OF_DEPLOYMENT.contains(name)).collect();
    all.extend([
        ("bind_addr", &*address),
        ("bind_port", "17946"),
        ("label", &*label),
        ("map_file", &*map_file),
    ]);
    ConnectSettings::read(app, &all, [])
}
