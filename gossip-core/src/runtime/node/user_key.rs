//! Workers without an encryption key generate one, which only the workers of the same user get. That keeps the other users
//! of the host out. `net/key_socket` passes the key on.
//!
//! All pools of a user with the same label and id have the same key, whatever their addresses and ports are. So the workers
//! can find each other in any way. The key lasts until the last of them ends, and never changes.
//!
//! If all those workers are frozen, a new one must not block for long. It starts with a *provisional* key, which it shares
//! with other new workers through a second socket, and changes to the real key when that arrives.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use rustix::process::geteuid;
use sha2::{Digest, Sha256};
use tokio::runtime::Handle;
use tokio::time::sleep;

use crate::base::config_error::ConfigError;
use crate::base::seed::Seed;
use crate::mux::prefix::Framing;
use crate::net::error::NetError;
use crate::net::failure::is_shortage;
use crate::net::key_socket::{KeyAnswer, KeyPlace, KeySocket, Secret};
use crate::net::users::{PortOwners, outer_id};
use crate::pool::api::config::PoolConfig;
use crate::pool::api::error::CommandError;
use crate::pool::machine::{Machine, Worker};
use crate::runtime::entropy;
use crate::runtime::error::Error;
use crate::runtime::node::NodeInner;
use crate::runtime::node::pool::PoolInner;
use crate::wire::keyring::Key;

/// How long a start waits for an answer on each of the two sockets.
const PATIENCE: Duration = Duration::from_millis(500);

/// The pause of a start that has found a socket which is just being opened or closed.
const SHORT_PAUSE: Duration = Duration::from_millis(1);

/// A worker with a provisional key asks again after this time, in case a worker has frozen in the middle of its answer.
const ASK_AGAIN: Duration = Duration::from_secs(5);

/// Its pause after any other failed attempt.
const LONG_PAUSE: Duration = Duration::from_millis(50);

/// The key of a pool that is about to start.
pub(super) enum UserKey {
    Real(KeySocket),
    Provisional {
        secret: Secret,
        /// `None` if the workers that have the provisional key are frozen too.
        socket: Option<KeySocket>,
        /// The socket of the real key.
        place: KeyPlace,
    },
}

impl NodeInner {
    /// Gets the key of a worker's pool that has none, and gives it to the `machine`. Blocks for up to twice `PATIENCE`.
    pub(super) fn user_key(
        &self,
        machine: &mut Machine,
        worker: Option<&Worker>,
    ) -> Result<Option<UserKey>, Error> {
        let Some(worker) = worker else { return Ok(None) };
        if !machine.has_user_key() {
            return Ok(None);
        }
        let key = self.obtain_key(machine.config(), worker).map_err(|error| {
            if is_shortage(&error) {
                return Error::Net(NetError::Register(error));
            }
            let rule = format!(
                "and the workers cannot share a generated key: {error}; set GOSSIP_KEY_FILE or key_file, or set allow_unencrypted if you trust every user of this host"
            );
            ConfigError::new("keys", "not set", rule).into()
        })?;
        match &key {
            UserKey::Real(socket) => install(machine, &socket.secret, false)?,
            UserKey::Provisional { secret, .. } => install(machine, secret, true)?,
        }
        Ok(Some(key))
    }

    fn obtain_key(&self, pool: &PoolConfig, worker: &Worker) -> io::Result<UserKey> {
        let mut secret = Secret::default();
        entropy::try_fill(&mut *secret)?;
        let place = place_of(pool, self.whose_workers(pool, worker));
        if let Some(socket) = self.claim_or_ask(&place, &secret)? {
            return Ok(UserKey::Real(socket));
        }
        let second = KeyPlace { name: format!("{}-provisional", place.name), user: place.user };
        let socket = self.claim_or_ask(&second, &secret)?;
        let secret = socket.as_ref().map_or(secret, |socket| socket.secret.clone());
        Ok(UserKey::Provisional { secret, socket, place })
    }

    /// `None` if no worker answers in time.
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

    /// A worker stays among those of its own user, even as root. But root's command joins whoever has the ports.
    fn whose_workers(&self, pool: &PoolConfig, worker: &Worker) -> u32 {
        let own = geteuid().as_raw();
        if own != 0 || !self.is_command.load(Relaxed) && !self.port.seed_role().is_agent() {
            return own;
        }
        let seed_port = SocketAddr::new(self.port.local_addr().ip(), worker.seed_port);
        let seeds =
            pool.seeds.iter().filter_map(|seed| Seed::read(seed, worker.seed_port).ok()?.endpoint.literal());
        let ports = [seed_port].into_iter().chain(worker.neighbours.iter().copied()).chain(seeds);
        let owners = PortOwners::read();
        let has_workers = |user: &u32| matches!(place_of(pool, *user).ask(), Ok(Some(_)));
        ports.filter_map(|addr| owners.of(addr)).find(has_workers).unwrap_or(own)
    }
}

impl UserKey {
    /// Passes the key to new workers until the pool ends.
    pub(super) fn share(self, pool: &Arc<PoolInner>, runtime: &Handle) {
        let pool = Arc::clone(pool);
        runtime.spawn(pool.resources.scope.clone().run_boxed(async move {
            tokio::select! {
                () = pool.resources.inputs.closed() => {}
                () = self.serve(&pool) => {}
            }
        }));
    }

    async fn serve(self, pool: &Arc<PoolInner>) {
        let socket = match self {
            Self::Real(socket) => socket,
            Self::Provisional { secret, socket, place } => {
                let real = tokio::select! {
                    real = await_real_key(&place, &secret) => real,
                    () = serve_if_any(socket) => return,
                };
                let secret = real.secret.clone();
                // It fails only if the pool has ended.
                let _ = pool.with_machine(move |machine, _| install(machine, &secret, false)).await;
                real
            }
        };
        socket.serve().await;
    }
}

async fn serve_if_any(socket: Option<KeySocket>) {
    match socket {
        Some(socket) => socket.serve().await,
        None => std::future::pending().await,
    }
}

/// Waits until a frozen worker continues. If they all end instead, the provisional key becomes the real one.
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

/// Gives a new machine a key that nobody else has. Its size limits are then the final ones.
pub(super) fn reserve(machine: &mut Machine) -> Result<(), Error> {
    let mut secret = Secret::default();
    entropy::try_fill(&mut *secret).map_err(Error::System)?;
    Ok(install(machine, &secret, true)?)
}

fn install(machine: &mut Machine, secret: &Secret, is_provisional: bool) -> Result<(), CommandError> {
    machine.use_user_key(Key::new(&**secret)?, is_provisional)
}

/// Workers are updated one at a time, so these names must never change.
fn place_of(pool: &PoolConfig, user: u32) -> KeyPlace {
    // Only the prefix has the pool's id. With another framing, members may have different ids.
    let (mark, label) = match &pool.framing {
        Framing::Prefix => (pool.id.to_string(), &pool.label),
        Framing::Label(label) => ("label".to_owned(), label),
        Framing::Bare => ("bare".to_owned(), &pool.label),
    };
    let digest: String = Sha256::digest(label)[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    KeyPlace { name: format!("gossip-key-{}-{mark}-{digest}", outer_id(user)), user }
}
