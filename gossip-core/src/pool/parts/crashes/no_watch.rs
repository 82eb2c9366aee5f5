//! Says so if a node has no watch, in the log and in the doctor's diagnosis. Nothing else shows it until a crash.

use tracing::warn;

use crate::base::time::Time;
use crate::pool::api::diagnosis::{Check, CheckKind, CheckResult};
use crate::pool::context::Context;
use crate::pool::parts::crashes::table::WatchTable;

/// The probe intervals before the warning. Other members may still be opening their watches to this node.
const GRACE_INTERVALS: u32 = 2;

/// The likely reason why a node has no watch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoWatchCause {
    /// Requests for watches arrive from other ports than they were sent from.
    Proxy,
    Declined,
    /// Members respond to datagrams, but the connections fail.
    Failing,
    /// The watches are still being opened, or there is no member to try. That is not a fault.
    NoCandidate,
}

impl NoWatchCause {
    fn describe(self) -> &'static str {
        match self {
            Self::Proxy => {
                "a proxy or a NAT changes the source ports of tcp connections; exclude the gossip port from it"
            }
            Self::Declined => {
                "the members decline watches; check their crash_detection and their release, and whether a proxy or a \
                 NAT changes source ports"
            }
            Self::Failing => {
                "tcp connections to the members fail or are closed; check the firewalls, and whether the members allow \
                 tcp pings"
            }
            Self::NoCandidate => {
                "no member that runs this library and may be pinged over tcp has responded so far"
            }
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct NoWatchWarning {
    cause: Option<NoWatchCause>,
    /// When the warning is due; `Time::FAR` once it has been logged.
    warning: Option<Time>,
}

impl NoWatchWarning {
    /// `cause` is `None` while the node has a watch.
    pub(super) fn update(&mut self, context: &Context, table: &mut WatchTable, cause: Option<NoWatchCause>) {
        self.cause = cause;
        let Some(cause) = cause.filter(|cause| *cause != NoWatchCause::NoCandidate) else {
            self.warning = None;
            return;
        };
        let grace = context.config.probe_interval.saturating_mul(GRACE_INTERVALS);
        if *self.warning.get_or_insert_with(|| context.now() + grace) <= context.now() {
            self.warning = Some(Time::FAR);
            if table.is_first_warning() {
                warn!(hint = cause.describe(), "this node has no watch, so only probes find crashes");
            }
        }
    }

    /// When [`update`](Self::update) has something to do.
    pub(super) fn due(&self) -> Option<Time> {
        self.warning.filter(|due| *due != Time::FAR)
    }

    /// The doctor's check, if the node has other members but no watch.
    pub(super) fn check(&self, context: &Context) -> Option<Check> {
        let cause = self.cause.filter(|_| context.swim.has_peers())?;
        Some(Check {
            kind: CheckKind::Watch,
            result: if cause == NoWatchCause::NoCandidate {
                CheckResult::Unknown
            } else {
                CheckResult::Failed
            },
            took: None,
            os_errno: None,
            detail: format!("this node has no watch: {}", cause.describe()),
        })
    }
}
