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
use crate::runtime::clock::Clock;
use crate::runtime::driver::input::Input;

/// After a write, further writes wait up to this long before they are sent, so that they share datagrams.
const GATHER: Duration = Duration::from_millis(1);

/// The writes and the bytes of values after which a writer waits for the driver. Until the driver has run, replaced
/// values stay in memory.
const WRITES_MAX: usize = 1024;
const BYTES_MAX: usize = 4 << 20;

/// A writer that keeps the driver waiting for longer may have a low priority, and could make the node miss pings. So
/// the machine isn't lent for a while.
const PATIENCE: Duration = Duration::from_millis(50);
const REFUSED_FOR: Duration = Duration::from_secs(60);

/// Where writers find the machine. The lock is tokio's, so that a waiting driver doesn't block its thread, and gets
/// the machine before the next writer does.
#[derive(Default)]
pub(crate) struct Loan(Mutex<LoanState>);

#[derive(Default)]
struct LoanState {
    pool: Option<HostedPool>,
    /// What has been written since the machine was lent.
    writes: usize,
    bytes: usize,
    /// The driver will take the machine back soon, so a writer needn't wake it.
    is_driver_due: bool,
    /// A writer's panic, which ends the pool as the driver's own would.
    panic: Option<Box<dyn Any + Send>>,
}

impl Loan {
    /// Runs `write`, whose value has `bytes`, if the machine is idle. `driver` is the channel to its driver.
    pub(crate) fn try_write<T>(
        &self,
        driver: &UnboundedSender<Input>,
        bytes: usize,
        write: impl FnOnce(&mut Machine) -> T,
    ) -> Option<T> {
        let mut state = self.0.try_lock().ok()?;
        if state.panic.is_some() || state.writes >= WRITES_MAX || state.bytes >= BYTES_MAX {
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
        state.writes += 1;
        state.bytes += bytes;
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
    clock: Clock,
    gathers_until: Time,
    refuses_until: Time,
}

impl LentPool {
    pub(super) fn new(pool: HostedPool, loan: Option<Arc<Loan>>, clock: Clock) -> Self {
        Self { pool: Some(pool), loan, clock, gathers_until: Time::FAR, refuses_until: Time::ZERO }
    }

    /// Lends the machine. Returns when the driver must take it back even if nothing wakes it.
    pub(super) fn lend(&mut self) -> Time {
        let Some(loan) = self.loan.as_ref().filter(|_| self.clock.now() >= self.refuses_until) else {
            return Time::FAR;
        };
        // A writer may be finding out that the machine isn't there.
        let Ok(mut state) = loan.0.try_lock() else { return Time::FAR };
        state.pool = self.pool.take();
        state.is_driver_due = self.gathers_until != Time::FAR;
        self.gathers_until
    }

    /// Returns whether the machine was used, and so has to be drained.
    pub(super) async fn take_back(&mut self, now: Time) -> bool {
        let Some(loan) = self.loan.as_ref().filter(|_| self.pool.is_none()) else { return false };
        let mut state = loan.0.lock().await;
        if self.clock.now().since(now) > PATIENCE {
            self.refuses_until = now + REFUSED_FOR;
        }
        self.pool = state.pool.take();
        if let Some(panic) = state.panic.take() {
            resume_unwind(panic);
        }
        state.bytes = 0;
        let is_used = mem::take(&mut state.writes) > 0;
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
    use std::net::SocketAddr;
    use std::thread::yield_now;

    use tokio::sync::mpsc::unbounded_channel;

    use super::*;
    use crate::pool::api::action::Asks;
    use crate::pool::api::config::PoolConfig;
    use crate::pool::api::map::Put;
    use crate::pool::machine::Identity;
    use crate::runtime::config::Config;
    use crate::runtime::error::Error;
    use crate::runtime::handles::gossip::Gossip;
    use crate::wire::nonce::Nonces;

    /// A loan, and a driver that has lent its pool.
    fn lent() -> (Arc<Loan>, LentPool) {
        let config = PoolConfig::lan(1).check().unwrap();
        let identity = Identity { name: "n0".into(), addr: SocketAddr::from(([10, 0, 0, 1], 7946)).into() };
        let machine =
            Machine::new(config, identity, Asks::default(), 1, Nonces::seeded(1), Time::ZERO).unwrap();
        let loan = Arc::<Loan>::default();
        let mut pool =
            LentPool::new(HostedPool::new(machine.into()), Some(Arc::clone(&loan)), Clock::start());
        pool.lend();
        (loan, pool)
    }

    #[tokio::test]
    async fn writers_wake_the_driver_once_and_cannot_run_far_ahead_of_it() {
        let (loan, mut pool) = lent();
        let (driver, inputs) = unbounded_channel();

        for (bytes, expected) in [(1, WRITES_MAX), (1 << 20, 4)] {
            let writes = (0..10_000).filter_map(|_| loan.try_write(&driver, bytes, |_| ())).count();

            assert_eq!((writes, inputs.len()), (expected, 1));
            assert!(pool.take_back(pool.clock.now()).await);
            // This thread may have been descheduled just now.
            pool.refuses_until = Time::ZERO;
            assert_ne!(pool.lend(), Time::FAR, "the driver comes back by itself");
        }
    }

    #[tokio::test]
    async fn after_a_slow_writer_the_machine_is_not_lent() {
        let (loan, mut pool) = lent();
        let woken = pool.clock.now();
        tokio::time::sleep_until(pool.clock.moment(woken + PATIENCE * 2)).await;

        pool.take_back(woken).await;
        pool.lend();

        assert_eq!(loan.try_write(&unbounded_channel().0, 0, |_| ()), None);
        assert!(!pool.take_back(woken).await && pool.pool.is_some());
    }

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
            loan.try_write::<()>(&site.inputs, 0, |_| {
                has_run = true;
                panic!("as a test")
            });
            yield_now();
        }

        let result = pool.put("a", b"1", Put::default());
        assert!(matches!(&result, Err(Error::Fatal(text)) if text == "as a test"), "{result:?}");
    }
}
