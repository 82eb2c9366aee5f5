//! The steps of a program that makes and serves requests, publishes, subscribes and writes to the map.

use std::time::Duration;

use bytes::Bytes;

use super::host::{Host, target};
use gossip_core::Headers;
use gossip_core::internal::base::ids::TaskId;
use gossip_core::internal::pool::api::error::CommandError;
use gossip_core::internal::pool::api::map::Put;
use gossip_core::internal::pool::api::publication::{
    OutgoingPublication, SubjectFilter, Subjects, SubscriptionId,
};
use gossip_core::internal::pool::api::request::{Callee, OutgoingRequest, Rejection, RequestToAll};
use gossip_core::internal::pool::exchange::Refusal;
use gossip_core::internal::pool::machine::Task;

impl Host {
    /// The first byte names the step, and the second is its argument.
    pub(super) fn program_step(&mut self, how: u8, bytes: &[u8]) {
        let &[step, argument, ref rest @ ..] = bytes else { return };
        // A refused command changes nothing.
        if let Ok(Some(task)) = self.call(step, how, argument, Bytes::copy_from_slice(rest)) {
            self.tasks.insert(task);
        }
    }

    fn call(&mut self, step: u8, how: u8, argument: u8, data: Bytes) -> Result<Option<TaskId>, CommandError> {
        let (now, clock, machine) = (self.now, self.clock(), &mut self.machine);
        let topic = if argument & 1 == 0 { "t0" } else { "t1" };
        let timeout = Duration::from_millis(40) * u32::from(argument >> 1);
        let members: Vec<Callee> = (how..=how | 3).map(|number| target(number).into()).collect();
        match step % 13 {
            0 => {
                let request = OutgoingRequest::new(target(how).into(), topic, data)?;
                return Ok(Some(machine.request(now, request, timeout)));
            }
            1 => {
                return Ok(Some(machine.request(
                    now,
                    OutgoingRequest::to_first(members, topic, data)?,
                    timeout,
                )));
            }
            2 => {
                let request = OutgoingRequest::to_server(topic, data.get(..1), data.clone())?;
                return Ok(Some(machine.request(now, request, timeout)));
            }
            3 => {
                let request = RequestToAll::new((how & 8 == 0).then_some(members), topic, data)?;
                return Ok(Some(machine.request_all(now, request, timeout)));
            }
            4 => {
                let publication = OutgoingPublication::new(topic, &data, &Headers::default())?;
                return machine.begin(now, Task::Publish(publication), Some(timeout)).map(Some);
            }
            5 => {
                let subjects = if argument & 2 == 0 { Subjects::Exact(topic) } else { Subjects::Prefix("") };
                self.seed += 1;
                let id = SubscriptionId(self.seed);
                let task = machine.begin(now, Task::Subscribe(id, SubjectFilter::new(subjects)?), None)?;
                self.subscriptions.push(id);
                return Ok(Some(task));
            }
            6 => self.subscriptions.pop().into_iter().for_each(|id| machine.unsubscribe(id)),
            7 => {
                self.tables.has_read = argument & 1 == 1;
                machine.on_read();
            }
            8 => machine.serve(topic, usize::from(argument >> 1 & 3)),
            9 | 10 => {
                let response = match argument & 3 {
                    0 => Ok(data),
                    1 => Err(Rejection::Failed("failed".to_owned())),
                    2 => Err(Rejection::Rejected("rejected".to_owned())),
                    _ => Err(Rejection::NotTaken(Refusal::QueueFull)),
                };
                if let Some(id) = self.requests.pop_first() {
                    machine.respond(now, id, response);
                }
            }
            11 => _ = machine.broadcast_or_wait(now, Bytes::new(), data, timeout)?,
            _ => {
                _ = machine.write_entry(
                    now,
                    clock,
                    topic,
                    (argument & 2 == 0).then_some(&data),
                    Put::default(),
                )?
            }
        }
        Ok(None)
    }
}
