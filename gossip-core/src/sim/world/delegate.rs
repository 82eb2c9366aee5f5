//! Runs an application's [`Delegate`] on a simulated node.

use std::fmt;
use std::sync::{Arc, Mutex, Weak};

use crate::base::ids::{AskId, PoolId};
use crate::base::lock::lock;
use crate::base::time::Time;
use crate::pool::api::action::kinds::{EventKind, EventKinds};
use crate::pool::api::action::{Asks, Notice, Question, Reply, UserMessage};
use crate::pool::api::config::PoolConfig;
use crate::pool::exchange::{Refusal, Verdict};
use crate::runtime::events::answer::{Answer, Asker};
use crate::runtime::events::delegate::Delegate;
use crate::sim::app::{Program, Script};
use crate::sim::network::ports::HostId;
use crate::sim::world::{Deferred, World};

impl World {
    /// Starts a node with a delegate. `make` is called now and at every restart, so that a crash loses the state.
    ///
    /// Callbacks run on the scenario's thread and take no virtual time. A panic in one fails the scenario. They
    /// act on the pool through the [`HostHandle`].
    pub fn spawn_delegate(
        &mut self,
        config: &PoolConfig,
        make: impl FnMut(HostHandle) -> Arc<dyn Delegate> + Send + 'static,
    ) -> HostId {
        let name = (!config.name.is_empty()).then(|| config.name.as_str().into());
        let node = self.add_stopped(None, name, self.checked(config), Script::default());
        let deferred = self.deferred.get_or_insert_default();
        lock(deferred).now = self.fabric.now;
        let handle = HostHandle { node, life: 0, deferred: Arc::downgrade(deferred) };
        let program = DelegateProgram { make: Box::new(make), handle, pool: config.id, running: None };
        self.nodes[node.index()].program = Some(Box::new(program));
        self.start(node);
        node
    }
}

/// Lets a delegate act on its simulated node. It stops working when the node crashes.
#[derive(Debug, Clone)]
pub struct HostHandle {
    node: HostId,
    life: u32,
    deferred: Weak<Mutex<Deferred>>,
}

impl HostHandle {
    /// The node on which the delegate runs.
    pub fn host(&self) -> HostId {
        self.node
    }

    /// The virtual time, or [`Time::FAR`] once the world has been dropped.
    pub fn now(&self) -> Time {
        self.deferred.upgrade().map_or(Time::FAR, |deferred| lock(&deferred).now)
    }

    /// Runs `action` after the current callback, before any virtual time passes.
    pub fn run(&self, action: impl FnOnce(&mut World, HostId) + Send + 'static) {
        let (Some(deferred), node, life) = (self.deferred.upgrade(), self.node, self.life) else { return };
        lock(&deferred).scheduled.push(Box::new(move |world| {
            if world.is_up(node) && world.life(node) == life {
                action(world, node);
            }
        }));
    }
}

impl Asker for HostHandle {
    fn now(&self) -> Time {
        self.now()
    }

    fn reply(&self, id: AskId, reply: Result<Reply, String>) {
        self.run(move |world, node| {
            world.nodes[node.index()].asks.remove(&id);
            world.command(node, |machine, now| match reply {
                Ok(reply) => machine.handle_reply(now, id, reply),
                Err(reason) => machine.handle_refusal(now, id, &reason),
            });
        });
    }
}

struct DelegateProgram {
    make: Box<dyn FnMut(HostHandle) -> Arc<dyn Delegate> + Send>,
    handle: HostHandle,
    pool: PoolId,
    running: Option<(Arc<dyn Delegate>, EventKinds)>,
}

impl Program for DelegateProgram {
    fn start(&mut self, life: u32) -> Asks {
        self.handle.life = life;
        let delegate = (self.make)(self.handle.clone());
        let asks = delegate.asks();
        let wants = delegate.wants();
        self.running = Some((delegate, wants));
        asks
    }

    fn crash(&mut self) {
        self.running = None;
    }

    fn tell(&self, notice: &Notice) {
        if let Some((delegate, wants)) = &self.running
            && wants.want(notice)
        {
            delegate.tell(self.pool, notice.clone());
        }
    }

    fn take(&self, message: &UserMessage) -> Verdict {
        match &self.running {
            Some((delegate, wants)) if wants.contains(EventKind::Message) => {
                delegate.take(self.pool, message.clone())
            }
            _ => Err(Refusal::Unheard),
        }
    }

    fn ask(&self, id: AskId, question: Question, deadline: Time) {
        let Some((delegate, _)) = &self.running else { return };
        let answer = Answer::new(id, &question, deadline, Arc::new(self.handle.clone()));
        delegate.ask(self.pool, question, answer);
    }
}

impl fmt::Debug for DelegateProgram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.handle.fmt(f)
    }
}
