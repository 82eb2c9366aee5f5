//! The time limits that several files of this part share.

use std::time::Duration;

use crate::pool::context::Context;
use crate::swim::tuning::PAUSE_MIN;

/// How many times `probe_timeout` a tunnel may take to open. With `lan`, TCP can repeat one lost SYN in that time.
pub(super) const OPENING_TIMEOUTS: u32 = 4;

/// How long an answer of `allow_tcp_ping` is valid.
pub(super) const CONSENT_FOR: Duration = Duration::from_secs(5);

/// The unit of all short times here. The setting may be zero, and a timer must not fire without a pause.
pub(super) fn probe_timeout(context: &Context) -> Duration {
    context.config.probe_timeout.max(PAUSE_MIN)
}
