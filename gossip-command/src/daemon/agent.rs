//! `gossip agent` runs a node, prints its events and serves the dashboard.

use std::cell::RefCell;
use std::fs;
use std::io::{self, IsTerminal};
use std::path::{self, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use gossip_core::Gossip;
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use tokio::time::{sleep, sleep_until};

use super::readiness::{is_ready_at_once, wait_until_ready};
use super::reload::{Loader, Reloader, follow_rotations};
use super::sockets::{Servers, control_socket, link_of};
use super::{log, metrics, node, stop, systemd};
use crate::api::members::endpoint;
use crate::base::failure::{DONE, FAILED, Failure, Result};
use crate::base::json::Object;
use crate::base::tasks::Tasks;
use crate::base::text::Text;
use crate::base::threads;
use crate::base::time::Instant;
use crate::config::settings::Settings;
use crate::http::access::Access;
use crate::output::event_log::EventLog;
use crate::routes::key_files::KeyFiles;
use crate::routes::shared::{Link, Program, Routes};
use crate::state::bus::Notes;
use crate::state::notices::{NoticeQueue, pass_on};
use crate::state::review::review;
use crate::state::view::{Phase, View};

/// The least time from `leaving` to the exit. A supervisor that reads it may still send the second signal.
const EXIT_DELAY: Duration = Duration::from_millis(250);
/// The time from SIGTERM to `leaving`. Launchers such as `uv run` and `timeout` repeat the signal within milliseconds.
const REPEAT_WINDOW: Duration = Duration::from_millis(500);
/// The time that running commands get before the agent leaves.
const DRAIN: Duration = Duration::from_secs(3);
/// The time that the node gets to shut down, which includes a last save of its maps.
const SHUTDOWN: Duration = Duration::from_secs(5);

pub(crate) struct Launch {
    pub(crate) settings: Settings,
    pub(crate) load: Loader,
    pub(crate) is_demo: bool,
}

pub(crate) struct Agent {
    launch: Launch,
    pub(crate) view: Rc<View>,
    pub(crate) link: Option<Link>,
    output: EventLog,
    notes: Notes,
    control: Option<PathBuf>,
    servers: Servers,
    /// The tasks that end when the leave begins.
    tasks: Tasks,
}

/// Runs until a signal or `gossip leave` ends it. `stop::catch_signals` must have been called.
pub(crate) fn run(launch: Launch, on_start: impl FnOnce(&Agent) -> Result<()>) -> Result<u8> {
    stop::expect_node();
    let node = node::open(&launch.settings.node, if launch.is_demo { "--port" } else { "--bind" })?;
    let output = EventLog::start(launch.settings.json, launch.settings.message_text)?;
    let result = threads::runtime()?.block_on(run_node(&node, launch, output.clone(), on_start));
    output.flush();
    result
}

async fn run_node(
    node: &Gossip,
    launch: Launch,
    output: EventLog,
    on_start: impl FnOnce(&Agent) -> Result<()>,
) -> Result<u8> {
    let (notes, records) = Notes::new();
    log::forward_records(node, launch.settings.log_level, notes.clone())?;
    let link = link_of(&launch.settings, node.local_addr())?;
    let queues = node::add_pools(node, &launch.settings).inspect_err(|_| drop(node.shutdown(SHUTDOWN)))?;
    let view = Rc::new(View::new(node.clone()));
    let mut agent = Agent {
        launch,
        view,
        link,
        output,
        notes,
        control: None,
        servers: Servers::default(),
        tasks: Tasks::default(),
    };
    let records = Rc::new(RefCell::new(records));
    let result = agent.serve(queues, Rc::clone(&records), on_start).await;
    agent.close(if result.is_ok() { DONE } else { FAILED }).await;
    // The shutdown can log a failed save.
    while let Ok(fields) = records.borrow_mut().try_recv() {
        agent.view.bus.publish("log", None, fields);
    }
    result
}

impl Agent {
    async fn serve(
        &mut self,
        queues: Vec<Arc<NoticeQueue>>,
        records: Rc<RefCell<mpsc::Receiver<Object>>>,
        on_start: impl FnOnce(&Self) -> Result<()>,
    ) -> Result<u8> {
        let settings = self.launch.settings.clone();
        let key_files = Arc::new(KeyFiles::new(&settings.pools, &settings.key_files));
        let mut warnings = Vec::new();
        let routes = self.open_routes(Arc::clone(&key_files), &mut warnings)?;
        // This looks at files, which must not hold up a node that has members.
        warnings.extend(settings.warnings());
        stop::allow(settings.leave_timeout.saturating_add(REPEAT_WINDOW + DRAIN), FAILED);

        let view = &self.view;
        view.node.start()?;
        let is_ready = is_ready_at_once(view).await;
        view.phase.set(if is_ready { Phase::Serving } else { Phase::Joining });
        // Scripts expect this event in the first line, so the tasks that publish members and records begin after it.
        view.bus.publish("ready", None, self.facts().with("serving", is_ready));
        for warning in warnings {
            view.bus.log("warning", warning);
        }
        spawn_local(view.supervised(publish_records(Rc::clone(view), records)));
        for (pool, queue) in view.pools().zip(queues) {
            spawn_local(view.supervised(pass_on(Rc::clone(view), Rc::clone(pool), queue)));
            self.tasks.spawn(view.supervised(review(Rc::clone(view), Rc::clone(pool))));
        }
        self.tasks.spawn(view.supervised(Rc::clone(view).publish_numbers()));
        self.tasks.spawn(view.supervised(follow_rotations(Rc::clone(view), Arc::clone(&key_files))));
        let reloader = Reloader::new(Rc::clone(view), key_files, Arc::clone(&self.launch.load), settings);
        self.tasks.spawn(view.supervised(reloader.run()));
        on_start(self)?;

        tokio::select! {
            biased;
            () = stop::requested() => {}
            failure = self.become_ready() => {
                stop::request();
                return Err(failure);
            }
        }
        self.leave(&routes).await;
        Ok(DONE)
    }

    fn open_routes(&mut self, key_files: Arc<KeyFiles>, warnings: &mut Vec<String>) -> Result<Rc<Routes>> {
        let (Launch { settings, is_demo, .. }, node) = (&self.launch, &self.view.node);
        // Other output may go to a log, which more people can read.
        let prints_token = *is_demo || io::stdout().is_terminal();
        let secret_link = self.link.clone().filter(|link| link.is_generated && prints_token);
        log::print_events(&self.view.bus, self.output.clone(), settings.log_level, secret_link);

        let (path, listener) = control_socket(&settings.control, node.local_addr(), warnings)?.unzip();
        self.control = path;
        let (view, refused) = (Rc::clone(&self.view), Rc::clone(&self.servers.refused));
        let (output, notes) = (self.output.clone(), self.notes.clone());
        let program = Program {
            link: self.link.clone(),
            control: self.control.as_ref().and_then(|path| path::absolute(path).ok()),
            is_demo: *is_demo,
            map_size: None,
            own_metrics: Box::new(move || {
                metrics::own_metrics(&view, refused.get(), output.dropped() + notes.dropped())
            }),
            stop: stop::request,
        };
        let routes = Routes::new(Rc::clone(&self.view), key_files, program);
        if let Some(listener) = listener {
            self.servers.serve_control(&routes, listener)?;
        }
        node.mark_as_agent();
        let Some(link) = &self.link else { return Ok(routes) };
        let has_own_token = settings.token.is_some() || settings.read_token.is_some();
        if link.is_generated && !has_own_token && self.control.is_none() && !prints_token {
            let text = "the dashboard and the commands are unavailable, because the agent has no control socket on which \
                        to give out its token; use --control or --read-token-file";
            warnings.push(text.to_owned());
        }
        let access = Access {
            is_trusted: false,
            read: settings.http,
            token: settings.token.clone(),
            read_token: link.read_token.clone(),
            asks_for_password: has_own_token,
            is_demo: *is_demo,
        };
        self.servers.serve_http(&routes, node, access, settings.http_port)?;
        Ok(routes)
    }

    fn facts(&self) -> Object {
        let node = &self.view.node;
        Object::new()
            .with("name", Text::from(node.node_name()))
            .with("address", endpoint(node.local_addr()))
            .with("pools", self.view.pools().map(|pool| pool.id().0).collect::<Vec<_>>())
            .with("dashboard", self.link.as_ref().map(|link| &link.url))
            .with("control", self.control.as_deref().map(Text::from))
    }

    /// It returns only if the agent can never be ready, as when the workers of another application have the ports.
    async fn become_ready(&self) -> Failure {
        if self.view.phase.get() == Phase::Joining {
            if let Err(error) = wait_until_ready(&self.view, self.launch.settings.ready_timeout).await {
                return error.into();
            }
            self.view.phase.set(Phase::Serving);
            self.view.bus.publish("serving", None, self.facts());
        }
        systemd::notify("READY=1");
        spawn_local(feed_watchdog(Rc::clone(&self.view)));
        std::future::pending().await
    }

    /// Fails the readiness probe, finishes the running commands, and leaves.
    async fn leave(&self, routes: &Routes) {
        let (view, settings) = (&self.view, &self.launch.settings);
        view.phase.set(Phase::ShuttingDown);
        systemd::notify("STOPPING=1");
        if stop::is_by_sigterm() {
            sleep(REPEAT_WINDOW).await;
        }
        stop::begin_leave();
        view.bus.publish("leaving", None, Object::new().with("name", Text::from(view.node.node_name())));
        let earliest_exit = Instant::now() + EXIT_DELAY;
        routes.drain(DRAIN).await;
        self.tasks.cancel().await;
        if let Err(error) = view.node.to_async().leave(settings.leave_timeout).await {
            let has_file = settings.pools.iter().any(|pool| !pool.map_file.is_empty());
            let unsaved = if has_file { "the map is not saved, or " } else { "" };
            let unconfirmed =
                "the other members have not confirmed the leave, or the data that this node handed over";
            view.bus.log("warning", format!("{unsaved}{unconfirmed}: {error}"));
        }
        sleep_until(earliest_exit).await;
    }

    async fn close(&self, status: u8) {
        stop::allow(SHUTDOWN, status);
        self.tasks.cancel().await;
        self.servers.close().await;
        if let Some(path) = &self.control {
            let _ = fs::remove_file(path);
        }
        let _ = self.view.node.to_async().shutdown(SHUTDOWN).await;
        stop::allow(Duration::ZERO, status);
    }
}

async fn publish_records(view: Rc<View>, records: Rc<RefCell<mpsc::Receiver<Object>>>) {
    while let Some(fields) = std::future::poll_fn(|cx| records.borrow_mut().poll_recv(cx)).await {
        view.bus.publish("log", None, fields);
    }
}

/// Notifies systemd's watchdog while this thread and all pools run.
async fn feed_watchdog(view: Rc<View>) {
    let Some(period) = systemd::watchdog_period() else { return };
    while stop::is_stopping() || view.is_running() {
        systemd::notify("WATCHDOG=1");
        sleep(period).await;
    }
}
