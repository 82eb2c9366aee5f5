//! Messages, broadcasts, pings, checks and connections to other nodes.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;

use crate::base::addr::Target;
use crate::base::endpoint::Endpoint;
use crate::net::error::NetError;
use crate::pool::api::action::Delivery;
use crate::pool::api::diagnosis::Diagnosis;
use crate::pool::api::error::CommandError;
use crate::pool::machine::Task;
use crate::pool::machine::relay_limits::{Envelope, TEXT_MAX};
use crate::runtime::call::Output;
use crate::runtime::driver::input::{Command, Input};
use crate::runtime::error::Error;
use crate::runtime::handles::dial::{dial_checked, dial_with_dns_config};
use crate::runtime::handles::pool::{AsyncPool, Pool, unexpected};
use crate::runtime::handles::recipient::Recipient;
use crate::runtime::threads::interrupt::{self, block_briefly, block_on};

immediate!(
    /// The largest message that can be broadcast.
    pub fn max_broadcast_size(&self) -> usize {
        self.0.broadcast_limit.load(Relaxed)
    }
);

interruptible!(
    /// Resolves a live member's name, or an address in the format of a seed. Returns the target and the rest of
    /// `timeout`.
    ///
    /// An IP address is tried first, then a member's name; neither blocks. Anything else is a host name, which resolves
    /// to the first address of a family that this node listens on.
    pub async fn look_up(&self, text: &str, timeout: Duration) -> Result<(Target, Duration), Error> {
        if let Some(member) = self.0.member_named(text) {
            return Ok((member, timeout));
        }
        let deadline = self.0.resources.clock.now() + timeout;
        let lookup = self.0.lookup();
        let endpoint = Endpoint::parse(text, lookup.default_port)?;
        if let Some(addr) = endpoint.literal() {
            return Ok((Target { name: endpoint.name, addr }, timeout));
        }
        // Boxed, or the future of every message would have room for a DNS query.
        let find = Box::pin(async move { lookup.find(endpoint, timeout).await });
        let target = self.0.on_node(find).await.map_err(mention_members)?;
        Ok((target, self.0.resources.clock.until(deadline)))
    }

    /// Sends a message to every other member. A pool without other members discards it.
    ///
    /// If all members run this library, the message is relayed: each member that stays alive receives it once, with its
    /// [`origin`](crate::UserMessage::origin). Otherwise it is gossiped as in memberlist, so it may arrive twice, and
    /// some members of a large pool may miss it. See the setting `broadcast_mode`.
    ///
    /// A message larger than [`max_broadcast_size`](Self::max_broadcast_size) is refused. If the queue is full, the
    /// call waits up to `timeout` and then fails with `QueueFull`; it fails at once if `broadcast_queue_depth` calls
    /// are already waiting. [`Notice::BroadcastRoom`](crate::Notice::BroadcastRoom) tells you when to try again.
    pub async fn broadcast(&self, message: &[u8], timeout: Duration) -> Result<(), Error> {
        self.broadcast_named(b"", message, timeout).await
    }

    /// Like [`broadcast`](Self::broadcast), but replaces this node's older broadcasts with the same name. An older one
    /// is not sent if it is still queued, and a relayed one is not delivered after the newer one.
    ///
    /// The name has at most 255 bytes and counts towards the size limit. An empty name replaces nothing.
    pub async fn broadcast_named(&self, name: &[u8], message: &[u8], timeout: Duration) -> Result<(), Error> {
        self.broadcast_bytes(Bytes::copy_from_slice(name), Bytes::copy_from_slice(message), timeout).await
    }

    /// Sends a message over TCP and waits until it has arrived. It is delivered at most once.
    ///
    /// A node running this library acknowledges the message when its callback has returned or its event queue holds it.
    /// A Go node closes the connection instead; see [`Delivery`]. Messages to a member with links arrive in the order of
    /// the calls, even if the connection has to be replaced.
    ///
    /// The message was not delivered if `timeout` is zero, or if the [`ExchangeError`](crate::ExchangeError) is
    /// `Connect`, `ConnectTimeout` or `NotTaken` (the receiver's queue is full, it accepts no messages, or its callback
    /// panicked). After `Closed`, `Reset` or any other timeout, the message may have arrived.
    pub async fn send_reliable(
        &self,
        to: impl Into<Recipient>,
        message: &[u8],
        timeout: Duration,
    ) -> Result<Delivery, Error> {
        self.send_bytes(to.into(), Bytes::copy_from_slice(message), timeout).await
    }

    /// Pings a member or an address and returns the round-trip time. A node ignores pings for another name.
    pub async fn ping(&self, to: impl Into<Recipient>, timeout: Duration) -> Result<Duration, Error> {
        let (to, timeout) = self.resolve(to.into(), timeout).await?;
        match self.0.run(Task::Ping(to), timeout).await? {
            Output::Pinged(rtt) => Ok(rtt),
            other => Err(unexpected(&other)),
        }
    }

    /// Checks the connection to a peer: UDP and TCP in both directions as far as possible, full-size datagrams, label,
    /// keys, name and version. `target` is a member's name, even of a dead one, or text for [`look_up`](Self::look_up).
    /// Print the result to get a line for each check and the findings.
    ///
    /// It works with Go nodes too, and changes nothing on either side. Allow a few seconds; a `timeout` of zero gives
    /// [`Error::Timeout`]. Only one check runs in a pool at a time (`DoctorBusy`).
    pub async fn doctor(&self, target: &str, timeout: Duration) -> Result<Diagnosis, Error> {
        let begun = self.0.resources.clock.now();
        let (target, looked_up) = match self.explain(target).await {
            Ok(known) => (Target::from(&known.member), None),
            Err(Error::Command(CommandError::UnknownMember(_))) => {
                let (target, _) = self.look_up(target, timeout).await?;
                (target, Some(self.0.resources.clock.now().since(begun)))
            }
            Err(error) => return Err(error),
        };
        let left = self.0.resources.clock.until(begun + timeout);
        match self.0.run(Task::Doctor(target), left).await? {
            Output::Examined(mut diagnosis) => {
                if let Some(took) = looked_up {
                    diagnosis.looked_up(took);
                }
                Ok(*diagnosis)
            }
            other => Err(unexpected(&other)),
        }
    }
);

brief!(
    /// Sends a message in one datagram, which may be lost, to the node at `to`.
    pub async fn send_to_address(&self, to: SocketAddr, message: &[u8]) -> Result<(), Error> {
        self.send_datagram(to.into(), Bytes::copy_from_slice(message)).await
    }
);

impl Pool {
    /// Sends a message in one datagram, which may be lost. It blocks only to resolve a host name, for at most
    /// `tcp_timeout`.
    pub fn send_best_effort(&self, to: impl Into<Recipient>, message: &[u8]) -> Result<(), Error> {
        // An interrupt cancels only the lookup.
        let to = match to.into() {
            Recipient::Target(to) => to,
            Recipient::Text(text) => self.look_up(&text, self.config().tcp_timeout)?.0,
        };
        block_briefly(self.0.send_datagram(to, Bytes::copy_from_slice(message)))
    }

    /// Sends a datagram if that is possible without waiting. Otherwise it returns false.
    #[doc(hidden)]
    pub fn send_at_once(&self, to: &Target, message: &Bytes) -> Result<bool, Error> {
        self.0.send_at_once(to, message)
    }

    /// Connects to a service like [`dial`](fn@crate::dial), but `to` may also be the name of a live member.
    pub fn dial(&self, to: &str, id: Option<u16>, timeout: Duration) -> Result<TcpStream, Error> {
        let member = self.shared().member_named(to).map(|member| member.addr.to_string());
        if member.is_none() && to.parse::<SocketAddr>().is_err() {
            // Only the node's threads can ask the name servers of `dns_config_path`.
            return block_on(self.0.dial_blocking_socket(to, id, timeout));
        }
        // The socket will belong to the program, so no network thread needs to wake up for it.
        dial_checked(member.as_deref().unwrap_or(to), id, timeout, || {
            self.shared().running(|_| interrupt::check())?
        })
    }
}

impl AsyncPool {
    /// Sends a message in one datagram: [`Pool::send_best_effort`].
    pub async fn send_best_effort(&self, to: impl Into<Recipient>, message: &[u8]) -> Result<(), Error> {
        let (to, _) = self.resolve(to.into(), self.config().tcp_timeout).await?;
        self.send_datagram(to, Bytes::copy_from_slice(message)).await
    }

    /// Connects to a service like [`crate::dial_async`], but `to` may also be the name of a live member. This is the
    /// only function that must be called in a tokio task.
    pub async fn dial(
        &self,
        to: &str,
        id: Option<u16>,
        timeout: Duration,
    ) -> Result<tokio::net::TcpStream, Error> {
        let lookup = self.0.lookup();
        let member = lookup.member(to).map(|member| member.addr.to_string());
        if member.is_none() && !to.contains(':') {
            return Err(NetError::Address {
                text: to.into(),
                flaw: "is neither a live member nor host:port",
            }
            .into());
        }
        dial_with_dns_config(member.as_deref().unwrap_or(to), id, lookup.dns_config.as_deref(), timeout).await
    }

    pub(super) async fn dial_blocking_socket(
        &self,
        to: &str,
        id: Option<u16>,
        timeout: Duration,
    ) -> Result<TcpStream, Error> {
        let pool = self.clone();
        let to = to.to_owned();
        let dial = async move {
            let stream = pool.dial(&to, id, timeout).await?.into_std();
            let stream = stream.and_then(|stream| stream.set_nonblocking(false).map(|()| stream));
            Ok(stream.map_err(|reason| NetError::Dial { to, reason })?)
        };
        self.0.on_node(Box::pin(dial)).await
    }

    /// Queues a broadcast. If the queue is full or the message may be invalid, the driver's reply decides.
    pub(super) async fn broadcast_bytes(
        &self,
        mut name: Bytes,
        mut message: Bytes,
        timeout: Duration,
    ) -> Result<(), Error> {
        if name.len() <= TEXT_MAX && self.is_surely_valid(name.len() + message.len(), &message) {
            match self.0.broadcast_at_once(name, message)? {
                Some(returned) => (name, message) = returned,
                None => return Ok(()),
            }
        }
        Ok(self.0.request(|reply| Command::Broadcast { name, message, timeout, reply }).await??)
    }

    pub(super) async fn send_bytes(
        &self,
        to: Recipient,
        message: Bytes,
        timeout: Duration,
    ) -> Result<Delivery, Error> {
        let (to, timeout) = self.resolve(to, timeout).await?;
        match self.0.run(Task::Send(to, message), timeout).await? {
            Output::Sent(delivery) => Ok(delivery),
            other => Err(unexpected(&other)),
        }
    }

    pub(super) async fn send_datagram(&self, to: Target, message: Bytes) -> Result<(), Error> {
        if self.send_at_once(&to, &message)? {
            return Ok(());
        }
        self.0.with_machine(move |machine, _| machine.send(&to, &message)).await
    }

    /// Sends a datagram if that needs no reply from the driver. Otherwise it sends nothing and returns false.
    fn send_at_once(&self, to: &Target, message: &Bytes) -> Result<bool, Error> {
        let is_named = to.name.is_some() || !self.config().require_node_names;
        // Anything that can be broadcast also fits a datagram.
        if !is_named || !self.is_surely_valid(message.len(), message) {
            return Ok(false);
        }
        let Ok(room) = self.0.datagrams.try_acquire() else { return Ok(false) };
        self.0.send(Input::Send { to: to.clone(), message: message.clone() })?;
        room.forget();
        Ok(true)
    }

    /// Whether the machine is certain to accept `message` if it has room.
    fn is_surely_valid(&self, size: usize, message: &[u8]) -> bool {
        size <= self.max_broadcast_size() && !Envelope::is_marked(message)
    }

    pub(super) async fn resolve(
        &self,
        to: Recipient,
        timeout: Duration,
    ) -> Result<(Target, Duration), Error> {
        match to {
            Recipient::Target(target) => Ok((target, timeout)),
            Recipient::Text(text) => self.look_up(&text, timeout).await,
        }
    }
}

/// Extends the error for a name that doesn't resolve: the caller may have meant a member.
fn mention_members(error: Error) -> Error {
    match error {
        Error::Net(NetError::Resolve { text, reason }) if reason.raw_os_error().is_none() => {
            let reason =
                io::Error::new(reason.kind(), format!("{reason}; no live member has this name either"));
            NetError::Resolve { text, reason }.into()
        }
        other => other,
    }
}
