//! Lends the machine of a sleeping driver to threads that write to the shared map.
//!
//! A write takes a few microseconds, and waking the driver and then the writer takes ten times as long. So a writer
//! that finds the machine idle makes the write itself. No application code runs meanwhile, and all I/O stays with the
//! driver. A pool without a map never lends its machine, so it takes no lock.

use std::any::Any;
use std::mem;
use std::ops::{Deref, DerefMut};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::sync::mpsc::UnboundedSender;

use crate::base::time::Time;
use crate::pool::hosted::HostedPool;
use crate::pool::machine::Machine;
use crate::runtime::driver::input::Input;

/// After a write, further writes wait up to this long before they are sent, so that they share datagrams.
const GATHER: Duration = Duration::from_millis(1);

/// Where writers find the machine. The lock is tokio's, so that a waiting driver doesn't block its thread, and gets
/// the machine before the next writer does.
#[derive(Default)]
pub(crate) struct Loan(Mutex<LoanState>);

#[derive(Default)]
struct LoanState {
    pool: Option<HostedPool>,
    is_used: bool,
    /// The driver will take the machine back soon, so a writer needn't wake it.
    is_driver_due: bool,
    /// A writer's panic, which ends the pool as the driver's own would.
    panic: Option<Box<dyn Any + Send>>,
}

impl Loan {
    /// Runs `write` if the machine is idle. `driver` is the channel to its driver.
    pub(crate) fn try_write<T>(
        &self,
        driver: &UnboundedSender<Input>,
        write: impl FnOnce(&mut Machine) -> T,
    ) -> Option<T> {
        let mut state = self.0.try_lock().ok()?;
        if state.panic.is_some() {
            return None;
        }
        let machine = &mut state.pool.as_mut()?.machine;
        let written = match catch_unwind(AssertUnwindSafe(|| write(machine))) {
            Ok(written) => Some(written),
            Err(panic) => {
                state.panic = Some(panic);
                None
            }
        };
        state.is_used = true;
        let is_driver_due = mem::replace(&mut state.is_driver_due, true);
        drop(state);
        if !is_driver_due {
            let _ = driver.send(Input::Written);
        }
        written
    }
}

/// The driver's pool. The driver must not use it between [`lend`](Self::lend) and [`take_back`](Self::take_back).
pub(super) struct LentPool {
    pool: Option<HostedPool>,
    loan: Option<Arc<Loan>>,
    gathers_until: Time,
}

impl LentPool {
    pub(super) fn new(pool: HostedPool, loan: Option<Arc<Loan>>) -> Self {
        Self { pool: Some(pool), loan, gathers_until: Time::FAR }
    }

    /// Lends the machine. Returns when the driver must take it back even if nothing wakes it.
    pub(super) async fn lend(&mut self) -> Time {
        if let Some(loan) = &self.loan {
            let mut state = loan.0.lock().await;
            state.pool = self.pool.take();
            state.is_driver_due = self.gathers_until != Time::FAR;
        }
        self.gathers_until
    }

    /// Returns whether the machine was used, and so has to be drained.
    pub(super) async fn take_back(&mut self, now: Time) -> bool {
        let Some(loan) = &self.loan else { return false };
        let mut state = loan.0.lock().await;
        self.pool = state.pool.take();
        if let Some(panic) = state.panic.take() {
            resume_unwind(panic);
        }
        let is_used = mem::take(&mut state.is_used);
        if now >= self.gathers_until {
            self.gathers_until = Time::FAR;
        }
        if is_used {
            self.gathers_until = self.gathers_until.min(now + GATHER);
        }
        is_used
    }
}

impl Deref for LentPool {
    type Target = HostedPool;

    fn deref(&self) -> &HostedPool {
        self.pool.as_ref().expect("the driver has taken its machine back")
    }
}

impl DerefMut for LentPool {
    fn deref_mut(&mut self) -> &mut HostedPool {
        self.pool.as_mut().expect("the driver has taken its machine back")
    }
}

#[cfg(test)]
mod tests {
    use std::thread::yield_now;

    use super::*;
    use crate::pool::api::config::PoolConfig;
    use crate::pool::api::map::Put;
    use crate::runtime::config::Config;
    use crate::runtime::error::Error;
    use crate::runtime::handles::gossip::Gossip;

    #[test]
    fn a_panic_of_a_writer_ends_the_pool() {
        let bind_addr = vec![[127, 0, 0, 1].into()];
        let node =
            Gossip::new(Config { name: "a".into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap();
        let pool =
            node.register_pool(PoolConfig { map_size: 1 << 20, ..PoolConfig::local(1) }, None).unwrap();
        node.start().unwrap();
        let site = &pool.shared().site;
        let loan = pool.shared().loan.as_ref().unwrap();
        let deadline = site.clock.now() + Duration::from_secs(60);

        let mut has_run = false;
        while !has_run {
            assert!(site.clock.now() < deadline, "the machine is never lent");
            loan.try_write::<()>(&site.inputs, |_| {
                has_run = true;
                panic!("as a test")
            });
            yield_now();
        }

        let result = pool.put("a", b"1", Put::default());
        assert!(matches!(&result, Err(Error::Fatal(text)) if text == "as a test"), "{result:?}");
    }
}
