//! A pool without an encryption key generates one, which only the nodes of the same user get. That keeps the other users
//! of the host out. `net/worker/key_socket` passes the key on.
//!
//! All pools of a user with the same label and id have the same key, whatever their addresses and ports are. So the nodes
//! can find each other in any way. The key lasts until the last of them ends, and never changes.
//!
//! If all those nodes are frozen, a new one must not block for long. It starts with a *provisional* key, which it shares
//! with other new nodes through a second socket, and changes to the real key when that arrives.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::geteuid;
use tokio::runtime::Handle;
use tokio::time::sleep;

use crate::base::config_error::ConfigError;
use crate::net::error::NetError;
use crate::net::failure::is_shortage;
use crate::net::worker::key_socket::{KeyAnswer, KeyPlace, KeySocket, Secret};
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
use crate::pool::machine::{GeneratedKey, RefusingWorker, Worker};
use crate::runtime::clock::Clock;
use crate::runtime::entropy;
use crate::runtime::error::Error;
use crate::runtime::node::pool::PoolInner;
use crate::runtime::worker::key_owner::{OwnerSearch, ROOT, foreign_seed, place_of};
use crate::runtime::worker::refusal::refused_by;
use crate::wire::keyring::Key;

/// How long a start waits for an answer on each of the two sockets.
const PATIENCE: Duration = Duration::from_millis(500);

/// The pause of a start that has found a socket which is just being opened or closed.
const SHORT_PAUSE: Duration = Duration::from_millis(1);

/// A node with a provisional key asks again after this time, in case another has frozen in the middle of its answer.
const ASK_AGAIN: Duration = Duration::from_secs(5);

/// Its pause after any other failed attempt.
const LONG_PAUSE: Duration = Duration::from_millis(50);

/// How often root's command looks for workers that have started after it. They fail if it refuses them for a second.
const SEARCH_INTERVAL: Duration = Duration::from_millis(200);

/// The key of a pool that is about to start.
pub(crate) enum UserKey {
    Real(KeySocket),
    /// Root's command has found no worker. It has root's key until the workers of another user appear.
    OfRoot(KeySocket, OwnerSearch),
    Provisional {
        secret: Secret,
        /// `None` if the nodes that have the provisional key are frozen too.
        socket: Option<KeySocket>,
        /// The socket of the real key.
        place: KeyPlace,
    },
}

/// A node that asks for the keys of its pools.
pub(crate) struct Applicant {
    pub(crate) clock: Clock,
    pub(crate) bound: SocketAddr,
    /// It belongs to a command or to the agent.
    pub(crate) is_tool: bool,
    /// The node that `gossip doctor --as` examines.
    pub(crate) patient: Option<SocketAddr>,
}

impl Applicant {
    /// Gets the key of a pool that has none. Blocks for up to twice `PATIENCE`.
    pub(crate) fn user_key(&self, pool: &PoolConfig, worker: Option<&Worker>) -> Result<UserKey, Error> {
        if let Some(seed) = worker.and_then(|worker| foreign_seed(pool, worker, geteuid().as_raw()))
            && !self.is_command_of_root()
        {
            let holder = RefusingWorker { addr: seed, has_other_keys: true };
            return Err(refused_by(holder, pool, false).into());
        }
        self.obtain_key(pool, worker).map_err(|error| {
            if is_shortage(&error) {
                return Error::Net(NetError::Register(error));
            }
            let rule = format!(
                "and this user's nodes cannot share a generated key: {error}; set key_file (GOSSIP_KEY_FILE), or set allow_unencrypted if you trust every user of this host"
            );
            ConfigError::new("keys", "not set", rule).into()
        })
    }

    fn obtain_key(&self, pool: &PoolConfig, worker: Option<&Worker>) -> io::Result<UserKey> {
        let mut secret = Secret::default();
        entropy::try_fill(&mut *secret)?;
        // A node stays among those of its own user, even as root. But root's command talks to whoever has the ports.
        let search = match worker {
            Some(worker) => self.is_command_of_root().then(|| OwnerSearch::new(pool, worker, self.bound)),
            None => self.patient.filter(|_| geteuid().is_root()).map(OwnerSearch::at),
        };
        let found = search.as_ref().and_then(|search| search.at_start(pool));
        let place = place_of(pool, found.unwrap_or_else(|| geteuid().as_raw()));
        if let Some(socket) = self.claim_or_ask(&place, &secret)? {
            return Ok(match search {
                Some(search) if place.user == ROOT => UserKey::OfRoot(socket, search),
                _ => UserKey::Real(socket),
            });
        }
        let socket = self.claim_or_ask(&place.provisional(), &secret)?;
        let secret = socket.as_ref().map_or(secret, |socket| socket.secret.clone());
        Ok(UserKey::Provisional { secret, socket, place })
    }

    fn is_command_of_root(&self) -> bool {
        self.is_tool && geteuid().as_raw() == ROOT
    }

    /// `None` if no node answers in time.
    fn claim_or_ask(&self, place: &KeyPlace, secret: &Secret) -> io::Result<Option<KeySocket>> {
        let deadline = self.clock.now() + PATIENCE;
        let mut has_doubted = false;
        loop {
            if let Some(socket) = place.claim(secret)? {
                return Ok(Some(socket));
            }
            if let Some(request) = place.ask()? {
                match request.wait(self.clock.until(deadline))? {
                    KeyAnswer::Key(socket) => return Ok(Some(socket)),
                    KeyAnswer::Unverified if has_doubted => {
                        let text = "they cannot verify each other's user, as with nobody in a user namespace";
                        return Err(io::Error::new(ErrorKind::PermissionDenied, text));
                    }
                    KeyAnswer::Unverified => has_doubted = true,
                    KeyAnswer::Nothing => {}
                }
            }
            if self.clock.now() >= deadline {
                return Ok(None);
            }
            std::thread::sleep(SHORT_PAUSE);
        }
    }
}

impl UserKey {
    pub(crate) fn for_machine(&self) -> Result<GeneratedKey, CommandError> {
        match self {
            Self::Real(socket) | Self::OfRoot(socket, _) => generated(&socket.secret, false),
            Self::Provisional { secret, .. } => generated(secret, true),
        }
    }

    /// Passes the key to new nodes until the pool ends.
    pub(crate) fn share(self, pool: &Arc<PoolInner>, runtime: &Handle) {
        let pool = Arc::clone(pool);
        runtime.spawn(pool.resources.scope.clone().run_boxed(async move {
            tokio::select! {
                () = pool.resources.inputs.closed() => {}
                () = self.serve(&pool) => {}
            }
        }));
    }

    async fn serve(self, pool: &Arc<PoolInner>) {
        let real = match self {
            Self::Real(socket) => return socket.serve().await,
            Self::OfRoot(socket, search) => tokio::select! {
                real = await_other_user(pool, &search) => real,
                () = serve_if_any(Some(socket)) => return,
            },
            Self::Provisional { secret, socket, place } => tokio::select! {
                real = await_real_key(&place, &secret) => real,
                () = serve_if_any(socket) => return,
            },
        };
        let secret = real.secret.clone();
        // It fails only if the pool has ended.
        let _ =
            pool.with_machine(move |machine, _| machine.use_generated_key(generated(&secret, false)?)).await;
        real.serve().await;
    }
}

/// Never ends once the command has had a member, because it may then have the entries of root's own workers.
async fn await_other_user(pool: &PoolInner, search: &OwnerSearch) -> KeySocket {
    let config = pool.config.config();
    loop {
        sleep(SEARCH_INTERVAL).await;
        if pool.resources.port.seed_role().has_joined() {
            return std::future::pending().await;
        }
        if let Some(user) = search.later(config)
            && let Ok(Some(request)) = place_of(config, user).ask()
            && let Ok(KeyAnswer::Key(socket)) = request.answer(PATIENCE).await
        {
            return socket;
        }
    }
}

async fn serve_if_any(socket: Option<KeySocket>) {
    match socket {
        Some(socket) => socket.serve().await,
        None => std::future::pending().await,
    }
}

/// Waits until a frozen node continues. If they all end instead, the provisional key becomes the real one.
async fn await_real_key(place: &KeyPlace, provisional: &Secret) -> KeySocket {
    loop {
        if let Ok(Some(socket)) = place.claim(provisional) {
            return socket;
        }
        if let Ok(Some(request)) = place.ask()
            && let Ok(KeyAnswer::Key(socket)) = request.answer(ASK_AGAIN).await
        {
            return socket;
        }
        sleep(LONG_PAUSE).await;
    }
}

/// Gives a machine that never sends the size limits of a generated key.
pub(crate) fn for_trial() -> Result<GeneratedKey, CommandError> {
    generated(&Secret::default(), true)
}

fn generated(secret: &Secret, is_provisional: bool) -> Result<GeneratedKey, CommandError> {
    Ok(GeneratedKey { key: Key::new(&**secret)?, is_provisional })
}
