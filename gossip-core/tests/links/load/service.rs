//! A pool whose topics have queues and a fixed number of workers, and the record of its requests.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use gossip_core::internal::pool::api::request::OutgoingRequest;
use gossip_core::sim::app::Script;
use gossip_core::sim::link::{Latency, Quality};
use gossip_core::sim::{HostId, IncomingRequest, RequestError, RequestId, World};
use gossip_core::{DEFAULT_SERVE_LIMIT, PoolConfig, TaskId, Time};

use crate::findings::{Check, Findings};
use crate::history::short_headers_of;
use crate::plan::MILLISECOND;

/// Each host's limit on memory, and the size that then corresponds to a call of 1 MiB.
pub const MEMORY: usize = 256 << 10;
pub const LARGE: usize = MEMORY / 64;

/// The programs act at this interval.
pub const TICK: Duration = Duration::from_millis(10);

/// A frame arrives within this time.
pub const TRANSIT: Duration = Duration::from_millis(50);

pub struct Service {
    pub world: World,
    pub requests: Vec<Request>,
    open: BTreeMap<usize, (HostId, TaskId)>,
    servers: Vec<Server>,
}

#[derive(Debug)]
pub struct Request {
    pub topic: &'static str,
    pub begun: Time,
    pub deadline: Time,
    pub cancelled: Time,
    /// How long it keeps a worker busy, if that isn't the handler's usual time.
    pub work: Option<Duration>,
    /// Where and when a handler has begun it.
    pub runs: Vec<(HostId, Time)>,
    /// Whether a handler has got headers other than the caller's.
    pub has_other_headers: bool,
    pub ended: Time,
    pub result: Option<Result<(), RequestError>>,
    pub chosen: Option<usize>,
}

#[derive(Debug, Clone, Copy)]
pub struct Handler {
    pub workers: usize,
    pub time: Duration,
    pub reply: usize,
    pub limit: usize,
    /// It begins all requests at once, and they then wait for a worker, as coroutines do for a lock.
    pub hides_queue: bool,
}

impl Handler {
    pub const QUICK: Self = Self {
        workers: 1000,
        time: Duration::ZERO,
        reply: 8,
        limit: DEFAULT_SERVE_LIMIT,
        hides_queue: false,
    };
}

struct Server {
    host: HostId,
    topic: &'static str,
    handler: Handler,
    /// Its program doesn't run, but its node does.
    is_paused: bool,
    begun: VecDeque<(RequestId, Option<Duration>)>,
    running: Vec<(Time, RequestId)>,
}

impl Request {
    pub fn has_reply(&self) -> bool {
        self.result == Some(Ok(()))
    }

    pub fn is_not_taken(&self) -> bool {
        matches!(self.result, Some(Err(RequestError::NotTaken(_))))
    }

    pub fn is_in_doubt(&self) -> bool {
        !self.has_reply() && !self.is_not_taken()
    }
}

impl Service {
    pub fn new(world: World) -> Self {
        let mut service = Self { world, requests: Vec::new(), open: BTreeMap::new(), servers: Vec::new() };
        let latency = MILLISECOND / 10 * service.draw(1..=30);
        service.world.set_quality(Quality::lan().with_latency(Latency::Uniform(latency / 2, latency)));
        service
    }

    pub fn draw(&mut self, range: RangeInclusive<u32>) -> u32 {
        range.start() + (self.world.rng().child_seed() % u64::from(range.end() - range.start() + 1)) as u32
    }

    /// Starts a pool whose message callbacks take the time `callback`.
    pub fn spawn<const N: usize>(&mut self, callback: Duration) -> [HostId; N] {
        let config = PoolConfig { enable_compression: false, ..PoolConfig::lan(1) };
        let hosts = self.world.spawn_with(N, &config, &Script { takes_for: callback, ..Script::default() });
        for &host in &hosts {
            self.world.set_call_memory(host, MEMORY);
            self.world.restart(host);
        }
        self.world.acquaint(&hosts);
        hosts.try_into().unwrap()
    }

    pub fn serve(&mut self, host: HostId, topic: &'static str, handler: Handler) {
        self.world.serve_queued(host, topic, handler.limit).unwrap();
        self.servers.push(Server {
            host,
            topic,
            handler,
            is_paused: false,
            begun: VecDeque::new(),
            running: Vec::new(),
        });
    }

    /// Changes how long the handlers of all topics take.
    pub fn set_time(&mut self, time: Duration) {
        self.servers.iter_mut().for_each(|server| server.handler.time = time);
    }

    /// Pauses or resumes the programs of all topics.
    pub fn set_paused(&mut self, is_paused: bool) {
        self.servers.iter_mut().for_each(|server| server.is_paused = is_paused);
    }

    /// Replies at once to all requests that are running or queued.
    pub fn answer_all(&mut self) {
        for server in &mut self.servers {
            server.begin(&mut self.world, &mut self.requests, usize::MAX);
            let running = server.running.drain(..).map(|(_, id)| id);
            for id in running.chain(server.begun.drain(..).map(|(id, _)| id)) {
                self.world.respond(server.host, id, Ok(Bytes::new()));
            }
        }
    }

    /// Makes a request of `len` bytes to the first of `to` that takes it, and returns its index.
    pub fn request(
        &mut self,
        from: HostId,
        to: &[HostId],
        topic: &'static str,
        len: usize,
        timeout: Duration,
    ) -> usize {
        let (index, begun) = (self.requests.len(), self.world.now());
        let to: Vec<_> = to.iter().map(|&host| self.world.target(host).into()).collect();
        let request = OutgoingRequest::to_first(to, topic, numbered(index, len)).unwrap();
        let task = self.world.begin_request(from, request.with_headers(short_headers_of(index)), timeout);
        self.open.insert(index, (from, task));
        let deadline = begun + timeout;
        self.requests.push(Request {
            topic,
            begun,
            deadline,
            cancelled: Time::FAR,
            work: None,
            runs: Vec::new(),
            has_other_headers: false,
            ended: Time::FAR,
            result: None,
            chosen: None,
        });
        index
    }

    pub fn send(&mut self, from: HostId, to: HostId, data: Bytes, timeout: Duration) -> TaskId {
        let to = self.world.target(to);
        self.world.task(from, |machine, now| machine.send_reliable(now, to, data, Some(timeout)))
    }

    pub fn cancel(&mut self, index: usize) {
        if let Some(&(host, task)) = self.open.get(&index) {
            self.requests[index].cancelled = self.world.now();
            self.world.cancel_call(host, task);
        }
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.world.now() + time;
        while self.world.now() < end {
            self.world.run_for(TICK);
            for server in &mut self.servers {
                server.work(&mut self.world, &mut self.requests);
            }
            self.open.retain(|&index, &mut (host, task)| {
                let Some(end) = self.world.take_request_end(host, task) else {
                    return self.world.is_up(host);
                };
                let request = &mut self.requests[index];
                request.ended = self.world.now();
                request.result = Some(end.result.map(drop));
                request.chosen = end.chosen.map(|chosen| chosen.index);
                false
            });
        }
    }

    /// The checks that hold in every trial.
    pub fn judge(&self, findings: &mut Findings) {
        for request in self.requests.iter().filter(|request| !request.runs.is_empty()) {
            findings.check(Check::Headers, !request.has_other_headers, || format!("{request:?}"));
        }
        for request in &self.requests {
            let what = || format!("{request:?}");
            findings.require(Check::Once, request.runs.len() <= 1, what);
            findings.require(Check::NotTaken, !request.is_not_taken() || request.runs.is_empty(), what);
            let given_up = request.deadline.min(request.cancelled);
            findings.arm(Check::Unwanted, request.cancelled != Time::FAR);
            findings.require(
                Check::Unwanted,
                request.runs.iter().all(|(_, at)| *at < given_up + TRANSIT),
                what,
            );
        }
    }
}

impl Server {
    fn work(&mut self, world: &mut World, requests: &mut [Request]) {
        if !world.is_up(self.host) || world.is_paused(self.host) || self.is_paused {
            return;
        }
        let now = world.now();
        for (_, id) in self.running.extract_if(.., |(until, _)| *until <= now) {
            world.respond(self.host, id, Ok(vec![0; self.handler.reply].into()));
        }
        let free = self.handler.workers - self.running.len();
        self.begin(world, requests, if self.handler.hides_queue { usize::MAX } else { free });
        let next = self.begun.drain(..free.min(self.begun.len()));
        self.running.extend(next.map(|(id, work)| (now + work.unwrap_or(self.handler.time), id)));
    }

    /// Reads requests until `count` of them wait for a worker.
    fn begin(&mut self, world: &mut World, requests: &mut [Request], count: usize) {
        while self.begun.len() < count
            && let Some(IncomingRequest { id, message, headers, .. }) =
                world.next_request(self.host, self.topic)
        {
            let index = number_of(&message.bytes);
            let request = &mut requests[index];
            request.has_other_headers |= headers != short_headers_of(index);
            request.runs.push((self.host, world.now()));
            self.begun.push_back((id, request.work));
        }
    }
}

/// At least eight bytes, which begin with `number`.
pub fn numbered(number: usize, len: usize) -> Bytes {
    let mut data = vec![0; len.max(8)];
    data[..8].copy_from_slice(&(number as u64).to_be_bytes());
    data.into()
}

pub fn number_of(data: &[u8]) -> usize {
    u64::from_be_bytes(*data.first_chunk().unwrap()) as usize
}
