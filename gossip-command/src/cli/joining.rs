//! Gives a command its agent. With `--app`, the command joins the application's workers, and is its own agent.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{self, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::Duration;

use gossip_core::config_keys::Kind;
use gossip_core::{Config, Error, Gossip, LogLevel, Member, Pool, PoolConfig, Refusal, State, TopicReport};

use super::arguments::{App, OfPoolOrApp, Target};
use super::client::Agent;
use super::worker::{COMMAND_MAP_SIZE, Unready, Worker, of_start};
use crate::api::LOST_MEMBERS_HINT;
use crate::api::members::is_meant;
use crate::base::failure::{Cause, Failure, Result};
use crate::base::text::{Text, listed, quoted};
use crate::base::time::Instant;
use crate::config::application::worker_settings;
use crate::config::pools::utf8_text;
use crate::config::variables::filled_variable;
use crate::output::stdout::Stdout;
use crate::output::terminal::{warn, with_spinner};
use crate::routes::key_files::KeyFiles;
use crate::routes::shared::{Program, Routes};
use crate::state::review::LOST_WAIT;
use crate::state::view::View;

/// It applies unless the command has `--timeout`. A worker waits 10 s for seeds that are down.
const READY_TIMEOUT: Duration = Duration::from_secs(15);
/// The time in which the doctor's node may learn the members' names. It must also work if it cannot join.
const DOCTOR_WAIT: Duration = Duration::from_secs(2);
/// After this time, the commands that need no map go on with the members that they have found.
const MEMBERS_WAIT: Duration = Duration::from_secs(3);
/// The time in which a member that is still listed can respond, and in which the others are notified.
const FORGET_WAIT: Duration = Duration::from_secs(5);
/// The time in which `members` finds out whether a node that has responded can be reached at its advertised address.
const CHECK_WAIT: Duration = Duration::from_secs(6);
/// So many members are asked for their `map_size`, and have so long to answer.
const ASKED_MEMBERS: usize = 8;
const REPORT_WAIT: Duration = Duration::from_secs(1);
/// The `map_size` of `connect`.
const DEFAULT_MAP_SIZE: usize = 64 << 20;
/// `members` tries a connection to one member on each of so many hosts. TCP repeats a lost SYN after 1 s (RFC 6298).
const TRIED_HOSTS: usize = 64;
const CONNECTION_WAIT: Duration = Duration::from_millis(2500);
const POLL: Duration = Duration::from_millis(50);

/// What a command does, as far as that matters to its node.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Purpose<'a> {
    Members,
    /// `topics` and `metrics`.
    Figures,
    Doctor,
    Forget(Option<&'a Text>),
    ReadMap,
    DeleteEntry,
    AddEntries,
    Publish,
    /// `call` and `subscribe`, whose servers and publishers may come later.
    Listen,
    Rotate {
        without_lost: bool,
        without_crashed: bool,
    },
    /// These two use the application's keys without joining, so they also work on a host that is locked out.
    ListKeys,
    InstallKey,
}

impl Purpose<'_> {
    fn needs_readiness(self) -> bool {
        !matches!(self, Self::Members | Self::Figures | Self::Forget(_))
    }

    fn uses_map(self) -> bool {
        matches!(self, Self::ReadMap | Self::DeleteEntry | Self::AddEntries)
    }

    fn writes(self) -> bool {
        matches!(self, Self::DeleteEntry | Self::AddEntries | Self::Publish | Self::Forget(_))
    }
}

pub(super) struct Plan<'a> {
    pub(super) target: &'a Target,
    pub(super) app: &'a App,
    pub(super) pool: Option<i64>,
    pub(super) purpose: Purpose<'a>,
    /// The option `--timeout`.
    pub(super) timeout: Option<Duration>,
}

impl OfPoolOrApp {
    pub(super) fn plan<'a>(&'a self, purpose: Purpose<'a>) -> Plan<'a> {
        Plan { target: &self.of.target, app: &self.app, pool: self.of.pool, purpose, timeout: None }
    }
}

/// What a command works on after its join.
#[derive(PartialEq, Eq)]
enum Found {
    Pool,
    OnlyFiles,
}

impl Plan<'_> {
    /// The wait for readiness lasts as long as the command may, if the user has `given` that time.
    pub(super) fn within(self, timeout: Duration, given: Option<f64>) -> Self {
        Self { timeout: given.map(|_| timeout), ..self }
    }

    pub(super) fn run(
        &self,
        out: &mut Stdout,
        command: impl FnOnce(&Agent, &mut Stdout) -> Result<u8>,
    ) -> Result<u8> {
        let Some(app) = self.app_name()? else { return command(&Agent::find(self.target)?, out) };
        if matches!(self.purpose, Purpose::ListKeys | Purpose::InstallKey) {
            return self.run_on_keys(&app, |agent| command(agent, out));
        }
        if self.purpose.writes() {
            out.hold();
        }
        let worker = Worker::open(&app)?;
        let agent = self.prepare(&worker);
        let has_published = agent.is_ok() && self.purpose == Purpose::Publish;
        let result = agent.and_then(|agent| command(&agent, out));
        if let (Ok(_), Purpose::Forget(Some(target))) = (&result, self.purpose) {
            spread_forgetting(&worker.pool, target);
        }
        let result = match (result, worker.close(has_published)) {
            (Err(failure), Err(loss)) => {
                warn(loss);
                Err(failure)
            }
            (result, closed) => closed.and(result),
        };
        if result.is_err() && self.purpose.writes() {
            out.discard();
        }
        result.map_err(|failure| match failure.cause {
            Cause::NoRoom => failure.reworded(|text| {
                format!("{text}; the command learns map_size from the workers, so start one first if the application has more room")
            }),
            _ => failure,
        })
    }

    fn app_name(&self) -> Result<Option<String>> {
        let Some(app) = &self.app.name else { return Ok(None) };
        if app.trimmed().is_empty() {
            return Err(Failure::usage(
                "--app is blank; give it the name that the application passes to connect",
            ));
        }
        for (option, value) in [("--agent", &self.target.agent), ("--token-file", &self.target.token_file)] {
            if value.is_some() {
                return Err(Failure::usage(format!("{option} cannot be combined with --app")));
            }
        }
        if self.pool.is_some_and(|id| id != 1) {
            let text =
                "with --app, the command joins only pool 1; gossip metrics --app covers further pools too";
            return Err(Failure::usage(text));
        }
        utf8_text(Kind::Text, "the name", app, "--app").map(Some)
    }

    fn prepare(&self, worker: &Worker) -> Result<Agent> {
        let (pool, app) = (&worker.pool, quoted(&worker.app));
        let found = with_spinner("joining", || self.join(worker)).map_err(|why| self.unready(worker, why))?;
        let is_offline = found == Found::OnlyFiles;
        if is_offline {
            let file = map_file(pool);
            warn(format_args!(
                "no process of {app} was found, so this concerns only the next start with {}",
                file.display()
            ));
        }
        if self.purpose == Purpose::Members {
            warn_of_blocked_tcp(pool)?;
        }
        if pool.num_members() == 1 && self.purpose != Purpose::Doctor && !is_offline {
            self.report_no_workers(worker)?;
        }
        match self.purpose {
            Purpose::Members => {
                if let Some(obstacle) = pool.why_not_ready()? {
                    warn(format_args!("{app} is not ready: {obstacle}"));
                }
                pool.ask_for_lost_members(LOST_WAIT)?;
            }
            Purpose::Forget(_) => drop(pool.ask_for_lost_members(LOST_WAIT)?),
            Purpose::Rotate { without_lost, without_crashed } => {
                check_lost_members(pool, without_lost, without_crashed)?
            }
            _ => {}
        }
        let map_size =
            (self.purpose == Purpose::AddEntries).then(|| map_size_of_workers(pool)).transpose()?;
        own_agent(&worker.app, &worker.node, pool, map_size)
    }

    fn join(&self, worker: &Worker) -> Result<Found, Unready> {
        let pool = &worker.pool;
        if self.purpose == Purpose::Doctor {
            return pool.wait_ready(DOCTOR_WAIT).map(|_| Found::Pool).map_err(Unready::Failed);
        }
        if !self.purpose.needs_readiness() {
            // Operators need the list most while the workers wait for another host.
            if let Err(failed @ Unready::Failed(_)) = worker.await_readiness(MEMBERS_WAIT) {
                return Err(failed);
            }
            if pool.num_members() > 1 {
                return Ok(Found::Pool);
            }
        }
        // The workers may keep exiting at their timeout, so `forget` also works on the host's files alone.
        if matches!(self.purpose, Purpose::Forget(_))
            && !pool.config().map_file.is_empty()
            && waits_for_hosts(pool)
        {
            return Ok(Found::OnlyFiles);
        }
        worker.await_readiness(self.timeout.unwrap_or(READY_TIMEOUT)).map(|()| Found::Pool)
    }

    fn unready(&self, worker: &Worker, why: Unready) -> Failure {
        let cause = match why {
            Unready::Waits(cause) => cause,
            Unready::Failed(error) => return of_start(error),
        };
        let waits_for_hosts = waits_for_hosts(&worker.pool);
        if waits_for_hosts
            && !self.purpose.needs_readiness()
            && worker.pool.num_members() == 1
            && let Err(no_workers) = self.report_no_workers(worker)
        {
            return no_workers;
        }
        let way_out = "; to use this host's map file alone, stop its workers, and run the command with GOSSIP_MIN_HOSTS=1";
        Failure::unreachable(cause + if waits_for_hosts && self.purpose.uses_map() { way_out } else { "" })
    }

    /// With a missing variable, a command would otherwise see an empty pool, and succeed.
    fn report_no_workers(&self, worker: &Worker) -> Result<()> {
        let (pool, app) = (&worker.pool, quoted(&worker.app));
        let text = match pool.unreachable_nodes()?.0.first() {
            Some(node) => format!("no process of {app} can be reached: {node}"),
            None => format!("no process of {app} was found{}", where_workers_were_sought(pool)),
        };
        if self.purpose == Purpose::Listen {
            warn(text);
        } else if !self.purpose.uses_map() {
            return Err(Failure::unreachable(text));
        } else if pool.config().map_file.is_empty() {
            return Err(Failure::unreachable(format!("{text}; to use its map_file, set GOSSIP_MAP_FILE")));
        } else if pool.map()?.shared_len() == 0 {
            let file = map_file(pool);
            warn(format_args!(
                "no process of {app} was found, and {} is new or empty; check GOSSIP_MAP_FILE",
                file.display()
            ));
        }
        Ok(())
    }

    fn run_on_keys(&self, app: &str, command: impl FnOnce(&Agent) -> Result<u8>) -> Result<u8> {
        let PoolConfig { keyring, key_file, .. } = worker_settings(app, &[])?.pool;
        if keyring.is_empty() && key_file.is_empty() {
            let text = format!(
                "neither GOSSIP_KEY_FILE nor GOSSIP_KEY is set; give the command the variables of {}",
                quoted(app)
            );
            if self.purpose == Purpose::InstallKey {
                return Err(Failure::usage(text));
            }
            warn(text);
        }
        let node = Gossip::new(private_node("keys", Ipv4Addr::LOCALHOST.into()))?;
        let pool = node.register_pool(PoolConfig { keyring, key_file, ..PoolConfig::lan(1) }, None);
        let started = pool.and_then(|pool| node.start().map(|()| pool)).map_err(of_start);
        let result = started.and_then(|pool| command(&own_agent(app, &node, &pool, None)?));
        let _ = node.shutdown(Duration::from_secs(5));
        result
    }
}

/// A node that joins no cluster, and logs nothing.
pub(super) fn private_node(name: &str, address: std::net::IpAddr) -> Config {
    Config {
        name: name.into(),
        bind_addr: vec![address],
        bind_port: 0,
        log_level: Some(LogLevel::Off),
        ..Config::default()
    }
}

fn own_agent(app: &str, node: &Gossip, pool: &Pool, map_size: Option<usize>) -> Result<Agent> {
    let mut config = pool.config().clone();
    for key in pool.keys()? {
        config.keyring.add(key);
    }
    let files = BTreeMap::from_iter(
        (!config.key_file.is_empty()).then(|| (config.id, PathBuf::from(&config.key_file))),
    );
    let (view, key_files) = (Rc::new(View::new(node.clone())), Arc::new(KeyFiles::new(&[config], &files)));
    Agent::own(app, Routes::new(view, key_files, Program { map_size, ..Program::default() }), pool.clone())
}

fn map_file(pool: &Pool) -> PathBuf {
    let file = &pool.config().map_file;
    path::absolute(file).unwrap_or_else(|_| file.into())
}

fn waits_for_hosts(pool: &Pool) -> bool {
    pool.awaited_hosts().is_ok_and(|hosts| hosts.is_some())
}

/// The rest of the message that no process was found. It asks only for the variables that are missing.
fn where_workers_were_sought(pool: &Pool) -> String {
    let seeds = pool.config().seeds.join(", ");
    if !seeds.is_empty() {
        return format!(
            " on this host, and none responds at the seeds ({seeds}); start the workers there, or check the network"
        );
    }
    let unset: Vec<_> =
        ["GOSSIP_SEEDS", "GOSSIP_BIND"].into_iter().filter(|name| filled_variable(name).is_none()).collect();
    format!("; start one, or set its {} here too", unset.join(" and "))
}

fn other_members(pool: &Pool) -> Vec<Member> {
    let members = pool.members();
    members
        .iter()
        .filter(|member| members.local().is_none_or(|own| own.name() != member.name()))
        .cloned()
        .collect()
}

/// Asks the members at the same time.
fn reports_of(pool: &Pool, members: &[Member], timeout: Duration) -> Result<Vec<Result<TopicReport, Error>>> {
    let mut calls = Vec::new();
    for member in members {
        let (sender, report) = mpsc::channel();
        calls.push((
            pool.call_topics(member.name().clone(), timeout, move |result| drop(sender.send(result)))?,
            report,
        ));
    }
    Ok(calls.iter().map(|(_, report)| report.recv().unwrap_or(Err(Error::Closed))).collect())
}

/// A worker notices blocked TCP from its failed connections. A command ends too soon, so it tries one to each host.
fn warn_of_blocked_tcp(pool: &Pool) -> Result<()> {
    // In a healthy pool, no check of an advertised address is running.
    let begun = Instant::now();
    let is_checking = || pool.unreachable_nodes().map(|(_, is_checking)| is_checking);
    while is_checking()? && begun.elapsed() < CHECK_WAIT {
        sleep(POLL);
    }
    let own_host = pool.local_node()?.addr().ip();
    let elsewhere =
        other_members(pool).into_iter().filter(|it| it.state == State::Alive && it.addr().ip() != own_host);
    let by_host: BTreeMap<_, _> = elsewhere.map(|member| (member.addr().ip(), member)).collect();
    let tried: Vec<_> = by_host.into_values().take(TRIED_HOSTS).collect();
    for (member, report) in tried.iter().zip(reports_of(pool, &tried, CONNECTION_WAIT)?) {
        let is_silent = matches!(
            report,
            Err(Error::Timeout(_) | Error::RequestNotTaken(Refusal::Unreachable | Refusal::Expired))
        );
        if is_silent && pool.ping(member, pool.config().probe_timeout).is_ok() {
            warn(format_args!(
                "{} at {} answers over UDP but not over TCP, so it gets no calls, publications or large values from \
                 here; unless it is shutting down, check both hosts' firewalls",
                Text::from(member.name()),
                member.addr()
            ));
        }
    }
    Ok(())
}

/// A migration stops only for the lost members of its own node, and this one is new.
fn check_lost_members(pool: &Pool, without_lost: bool, without_crashed: bool) -> Result<()> {
    let reports = pool.ask_for_lost_members(LOST_WAIT)?;
    let blocks = |lost: &Member| {
        reports
            .iter()
            .any(|(member, has_crashed)| member.name() == lost.name() && !(*has_crashed && without_crashed))
    };
    let (_, lost) = pool.absent()?;
    let mut names: Vec<_> = lost.iter().filter(|it| blocks(it)).map(|it| Text::from(it.name())).collect();
    names.sort();
    if names.is_empty() || without_lost {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "these lost members block the rotation: {}; {LOST_MEMBERS_HINT}",
        listed(names)
    )))
}

/// A command must not write more than the application can hold.
fn map_size_of_workers(pool: &Pool) -> Result<usize> {
    let mut asked = other_members(pool);
    asked.truncate(ASKED_MEMBERS);
    let sizes = reports_of(pool, &asked, REPORT_WAIT)?
        .into_iter()
        .flatten()
        .filter_map(|it| it.map_size.try_into().ok());
    if let Some(least) = sizes.filter(|size| ![0, COMMAND_MAP_SIZE].contains(size)).min() {
        return Ok(least);
    }
    // The application has had room for the present entries, and it can restore twice its `map_size`.
    let used = usize::try_from(pool.stats()?.machine.map_bytes).unwrap_or(usize::MAX);
    Ok(used.clamp(DEFAULT_MAP_SIZE, COMMAND_MAP_SIZE).next_power_of_two())
}

/// The pool checks listed members and notifies the others in the background, which the leave would cut short.
fn spread_forgetting(pool: &Pool, target: &Text) {
    let begun = Instant::now();
    let still_listed = || -> Vec<Text> {
        other_members(pool)
            .iter()
            .filter(|member| is_meant(target, member))
            .map(|it| it.name().into())
            .collect()
    };
    let is_spreading = || pool.stats().is_ok_and(|stats| stats.machine.broadcasts_queued > 0);
    while (!still_listed().is_empty() || is_spreading()) && begun.elapsed() < FORGET_WAIT {
        sleep(POLL);
    }
    if let names @ [_, ..] = &still_listed()[..] {
        warn(format_args!("these members still respond, and stay: {}", listed(names)));
    }
}
