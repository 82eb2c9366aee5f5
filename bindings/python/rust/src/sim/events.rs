//! Routes the events of a simulation to delegates, subscriptions and the journal.

use std::sync::{Arc, Weak};

use gossip_core::internal::pool::api::request::IncomingRequest;
use gossip_core::sim::SubscriptionId;
use gossip_core::sim::guest::GuestEvent;
use gossip_core::sim::world::World;
use gossip_core::{AskId, EventKinds, Events, Notice, PoolId, Question, Time};
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

use crate::{errors, headers, kinds, notice};

/// Hook name, host, boot number, the fields of the event, and the number of the question.
pub(crate) type Row<'py> = (Bound<'py, PyString>, usize, u32, Bound<'py, PyTuple>, Option<u64>);

/// A [`Row`] before its conversion.
#[derive(Debug, Clone)]
pub(crate) struct Item {
    host: usize,
    life: u32,
    content: Content,
}

#[derive(Debug, Clone)]
enum Content {
    Notice(Notice),
    Question(AskId, Question),
    Request(IncomingRequest),
    Alarm(u64),
    /// A subscription of the host has a new event, or has ended.
    Readable,
    /// This subscription to subjects has new events.
    Published(SubscriptionId),
}

/// The delegate and the subscriptions of one host.
pub(crate) struct Receivers {
    pub(crate) hooks: EventKinds,
    queues: Vec<(Weak<Events>, PoolId, EventKinds)>,
}

#[derive(Default)]
pub(crate) struct Router {
    receivers: Vec<Receivers>,
    /// Items that Python has to handle before time continues.
    pub(crate) outbox: Vec<Item>,
    /// All events so far, except the frequent kinds and changes of the servers, which a program must ask for.
    pub(crate) journal: Vec<(Time, Item)>,
}

impl Router {
    pub(crate) fn receivers(&mut self, host: usize) -> &mut Receivers {
        let len = self.receivers.len().max(host + 1);
        self.receivers.resize_with(len, || Receivers { hooks: EventKinds::NONE, queues: Vec::new() });
        &mut self.receivers[host]
    }

    pub(crate) fn subscribe(&mut self, host: usize, queue: &Arc<Events>, pool: PoolId, kinds: EventKinds) {
        let queues = &mut self.receivers(host).queues;
        queues.retain(|(queue, ..)| queue.upgrade().is_some_and(|queue| !queue.is_closed()));
        queues.push((Arc::downgrade(queue), pool, kinds));
    }

    /// Closes the subscriptions of a host.
    pub(crate) fn close(&mut self, host: usize) {
        let queues = std::mem::take(&mut self.receivers(host).queues);
        for queue in queues.iter().filter_map(|(queue, ..)| queue.upgrade()) {
            queue.close();
        }
        self.outbox.push(Item { host, life: 0, content: Content::Readable });
    }

    /// Routes all events that are pending in the world.
    pub(crate) fn take_from(&mut self, world: &mut World) {
        while let Some(event) = world.hear() {
            match event {
                GuestEvent::Told { host, life, notice } => {
                    self.notify(world.now(), host.index(), life, notice)
                }
                GuestEvent::Asked { host, life, ask, question } => {
                    self.outbox.push(Item {
                        host: host.index(),
                        life,
                        content: Content::Question(ask, question),
                    });
                }
                GuestEvent::Requested { host, life, request } => {
                    self.outbox.push(Item { host: host.index(), life, content: Content::Request(request) });
                }
                GuestEvent::Readable { host, life, subscription } => {
                    self.outbox.push(Item {
                        host: host.index(),
                        life,
                        content: Content::Published(subscription),
                    });
                }
                GuestEvent::Alarm(number) => {
                    self.outbox.push(Item { host: 0, life: 0, content: Content::Alarm(number) })
                }
            }
        }
    }

    pub(crate) fn notify(&mut self, now: Time, host: usize, life: u32, notice: Notice) {
        if kinds::name(&notice).is_none() {
            return;
        }
        let item = |content| Item { host, life, content };
        if !matches!(
            notice,
            Notice::Pinged { .. } | Notice::Suspected(_) | Notice::BroadcastRoom | Notice::Servers
        ) {
            self.journal.push((now, item(Content::Notice(notice.clone()))));
        }
        let receivers = &self.receivers[host];
        for (queue, pool, _) in receivers.queues.iter().filter(|(.., kinds)| kinds.want(&notice)) {
            if let Some(queue) = queue.upgrade().filter(|queue| !queue.is_closed()) {
                queue.tell(*pool, notice.clone());
                self.outbox.push(item(Content::Readable));
            }
        }
        if receivers.hooks.want(&notice) {
            self.outbox.push(item(Content::Notice(notice)));
        }
    }
}

pub(crate) fn to_python(py: Python<'_>, Item { host, life, content }: Item) -> PyResult<Row<'_>> {
    let ((name, args), ask) = match content {
        Content::Notice(notice) => {
            let hook = notice::hook(py, &notice, &mut None)?;
            (hook.ok_or_else(|| errors::internal("an event of an unknown kind"))?, None)
        }
        Content::Question(AskId(ask), question) => (notice::question(py, &question)?, Some(ask)),
        Content::Request(IncomingRequest { id, topic, message, headers, deadline, .. }) => {
            let deadline = deadline.since(Time::ZERO).as_secs_f64();
            let args = (
                &*topic,
                notice::message(py, &message, &mut None)?,
                id.0,
                deadline,
                headers::to_python(py, &headers)?,
            )
                .into_pyobject(py)?;
            ((PyString::intern(py, "request"), args), None)
        }
        Content::Alarm(number) => ((PyString::intern(py, "alarm"), (number,).into_pyobject(py)?), None),
        Content::Published(id) => ((PyString::intern(py, "published"), (id.0,).into_pyobject(py)?), None),
        Content::Readable => ((PyString::intern(py, "readable"), PyTuple::empty(py)), None),
    };
    Ok((name, host, life, args, ask))
}
