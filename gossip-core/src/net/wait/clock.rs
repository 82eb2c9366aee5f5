//! The runtime's clock, which this layer can't import.

use std::fmt;
use std::sync::Arc;

use crate::base::time::Time;

/// Returns the current time. Cheap to clone.
#[derive(Clone)]
pub struct TimeSource(Arc<dyn Fn() -> Time + Send + Sync>);

impl TimeSource {
    /// A clock that reads `now`.
    pub fn new(now: impl Fn() -> Time + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// The time now.
    pub fn now(&self) -> Time {
        (self.0)()
    }
}

impl fmt::Debug for TimeSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TimeSource").field(&self.now()).finish()
    }
}
