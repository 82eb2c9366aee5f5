//! Queues and timers that threads, tasks and event loops can wait for.

pub mod clock;
pub(crate) mod monitor;
pub mod queue;
pub(crate) mod readable;
pub(super) mod ready_fd;
pub(crate) mod stand_in;
pub(crate) mod timer_fd;
pub(crate) mod wake_ups;
