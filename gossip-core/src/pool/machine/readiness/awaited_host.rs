//! How a message names a host for which a start waits.

use std::fmt::{self, Display};
use std::net::IpAddr;

use crate::base::secrets::hide_keys;

/// A host for which a start waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwaitedHost {
    /// Its name among the seeds, or else that of its nodes. Empty if it has neither.
    pub name: String,
    /// `None` if its name doesn't resolve.
    pub ip: Option<IpAddr>,
}

impl Display for AwaitedHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = hide_keys(&self.name);
        match self.ip {
            Some(ip) if name.is_empty() => write!(f, "{ip}"),
            Some(ip) => write!(f, "{name} ({ip})"),
            None => write!(f, "{name} (which does not resolve)"),
        }
    }
}
