//! The ways to name the receiver of a message or ping.

use crate::base::addr::Target;

/// The receiver of a message or ping. Functions convert it from a `&Member`, a `SocketAddr`, a [`Target`] or text.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Recipient {
    /// A known address.
    Target(Target),
    /// A member's name or an address, as [`Pool::look_up`](crate::Pool::look_up) reads it.
    Text(String),
}

impl<T: Into<Target>> From<T> for Recipient {
    fn from(target: T) -> Self {
        Self::Target(target.into())
    }
}

impl From<&str> for Recipient {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for Recipient {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}
