//! The warning that other members had declared this node dead.

use crate::base::limit::{Limiter, warn_limited};
use crate::base::time::Time;

pub(super) fn warn(limiter: &mut Limiter, now: Time) {
    warn_limited!(
        limiter, now, "other members had declared this node dead",
        hint: "check whether this process was paused or cut off; others may have taken over its work"
    );
}
