//! The Unix socket on which the nodes of one user pass their generated key to a new node.
//!
//! The socket has an abstract name (unix(7)), so it needs no file. Whoever binds the name first chooses the key. Every other
//! node connects, and gets the key together with a copy of the listening socket. All of them accept on that socket. So the
//! name lasts while any of them lives, and a frozen one holds nobody up.
//!
//! Any user can bind such a name, or connect to it, so both sides check their peer's user.
//!
//! The name contains the user's id. A process in nested user namespaces can't know the id that it has on the host, so it uses
//! another name. Therefore a node also looks for its own user among the holders of the pool's other names.
//!
//! Only Linux has abstract names. Other systems use a file in a [private folder](super::key_folder) instead.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::AsFd;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::Duration;

use gossip_os::{Own, Pause, use_linux};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use rustix::process::geteuid;
use socket2::{Domain, SockAddr, Socket, Type};
use tokio::time::{sleep, timeout};
use zeroize::Zeroizing;

use crate::net::failure::answer;
use crate::net::wait::readable::readable;
use crate::net::worker::key_folder::KeyFolder;
use crate::net::worker::peer_user::PeerUser;
use crate::net::worker::users::{abstract_names, describe, host_wide_id};

/// The bytes of a key.
pub(crate) type Secret = Zeroizing<[u8; 32]>;

const PREFIX: &str = "gossip-key-";

/// The whole answer to a process that must not have the key.
const REFUSAL: [u8; 1] = [0];

/// The kernel lowers it to `somaxconn`.
const BACKLOG: i32 = 1024;

/// How long a node rests after an error, such as the lack of a file descriptor.
const ERROR_PAUSE: Duration = Duration::from_millis(250);

// On other systems, `socket2` turns SIGPIPE off for each socket.
#[cfg(target_os = "linux")]
const FLAGS: (SendFlags, RecvFlags) = (SendFlags::NOSIGNAL, RecvFlags::CMSG_CLOEXEC);
#[cfg(not(target_os = "linux"))]
const FLAGS: (SendFlags, RecvFlags) = (SendFlags::empty(), RecvFlags::empty());

/// Where the nodes of one user meet, for one pool.
#[derive(Debug, Clone)]
pub(crate) struct KeyPlace {
    pub(crate) user: u32,
    /// The end of the name, which is the same for all users.
    pool: String,
    name: String,
}

impl KeyPlace {
    pub(crate) fn new(user: u32, pool: String) -> Self {
        Self { user, name: format!("{PREFIX}{}-{pool}", host_wide_id(user)), pool }
    }

    /// Where the nodes meet that have only a provisional key.
    pub(crate) fn provisional(&self) -> Self {
        Self::new(self.user, format!("{}-provisional", self.pool))
    }

    /// Makes `secret` the key. `None` if there is a key already, or if the place is meant for the nodes of another user.
    pub(crate) fn claim(&self, secret: &Secret) -> io::Result<Option<KeySocket>> {
        if self.user != geteuid().as_raw() {
            return Ok(None);
        }
        if !use_linux() {
            return self.claim_file(secret);
        }
        let listener = new_socket()?;
        match listener.bind(&abstract_name(&self.name)?) {
            Err(error) if error.kind() == ErrorKind::AddrInUse => return Ok(None),
            bound => bound?,
        }
        listener.listen(BACKLOG)?;
        // Each node listens before it looks. So if two claim different names at once, at least one of them gives way.
        if self.ask_at_other_names()?.is_some() {
            return Ok(None);
        }
        Ok(Some(KeySocket::new(listener, self.user, secret.clone())))
    }

    fn claim_file(&self, secret: &Secret) -> io::Result<Option<KeySocket>> {
        let folder = KeyFolder::create(self.user)?;
        let (path, Some(_turn)) = (folder.socket(&self.pool), folder.take_turn()?) else { return Ok(None) };
        match new_socket()?.connect(&SockAddr::unix(&path)?) {
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => fs::remove_file(&path)?,
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
            _ => return Ok(None),
        }
        let listener = new_socket()?;
        listener.bind(&SockAddr::unix(&path)?)?;
        listener.listen(BACKLOG)?;
        Ok(Some(KeySocket::new(listener, self.user, secret.clone())))
    }

    /// Asks for the key. `None` if nothing listens at the moment, or if the backlog is full.
    pub(crate) fn ask(&self) -> io::Result<Option<KeyRequest>> {
        if !use_linux() {
            let Some(folder) = KeyFolder::find(self.user)? else { return Ok(None) };
            return KeyRequest::send_to_file(&folder.socket(&self.pool), self.user);
        }
        let Some(request) = KeyRequest::send(&self.name)? else { return self.ask_at_other_names() };
        if request.holder.id != self.user {
            let text = format!("{} has taken the Unix socket @{}", describe(request.holder.id), self.name);
            return Err(io::Error::new(ErrorKind::PermissionDenied, text));
        }
        Ok(Some(request))
    }

    /// All users who have a key for this pool.
    pub(crate) fn holders(&self) -> io::Result<Vec<u32>> {
        let mut users = Vec::new();
        for name in self.names_in_use()? {
            users.extend(answer(KeyRequest::send(&name))?.flatten().map(|request| request.holder.id));
        }
        Ok(users)
    }

    /// Any user can bind such a name, so one that doesn't work is skipped.
    fn ask_at_other_names(&self) -> io::Result<Option<KeyRequest>> {
        for name in self.names_in_use()?.iter().filter(|name| **name != self.name) {
            if let Some(request) = answer(KeyRequest::send(name))?.flatten()
                && request.holder.id == self.user
                && request.holder.is_verified
            {
                return Ok(Some(request));
            }
        }
        Ok(None)
    }

    fn names_in_use(&self) -> io::Result<BTreeSet<String>> {
        let mut names = abstract_names(PREFIX)?;
        names.retain(|name| name[PREFIX.len()..].split_once('-').is_some_and(|(_, pool)| pool == self.pool));
        Ok(names)
    }
}

fn new_socket() -> io::Result<Own<Socket>> {
    let socket = Own::open(|| Socket::new(Domain::UNIX, Type::STREAM, None))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

fn abstract_name(name: &str) -> io::Result<SockAddr> {
    SockAddr::unix(format!("\0{name}"))
}

fn connect(name: &SockAddr) -> io::Result<Option<Own<Socket>>> {
    use ErrorKind::{ConnectionRefused, NotFound, WouldBlock};
    let socket = new_socket()?;
    match socket.connect(name) {
        Err(error) if matches!(error.kind(), ConnectionRefused | NotFound | WouldBlock) => Ok(None),
        connected => connected.map(|()| Some(socket)),
    }
}

/// A connection on which the key will arrive.
pub(crate) struct KeyRequest {
    socket: Own<Socket>,
    holder: PeerUser,
}

pub(crate) enum KeyAnswer {
    Key(KeySocket),
    /// A node has answered, but the kernel can't confirm its user. That may succeed the next time; see `admit`.
    Unverified,
    /// The connection is still open, or the nodes have ended.
    Nothing,
}

impl KeyRequest {
    /// `None` if nothing listens at the moment, or if the backlog is full.
    fn send(name: &str) -> io::Result<Option<Self>> {
        let Some(socket) = connect(&abstract_name(name)?)? else { return Ok(None) };
        let holder = PeerUser::of(&socket)?;
        Ok(Some(Self { socket, holder }))
    }

    /// The same for a socket in the private folder of `user`.
    fn send_to_file(path: &Path, user: u32) -> io::Result<Option<Self>> {
        let holder = PeerUser { id: user, is_verified: true, is_trusted: true };
        Ok(connect(&SockAddr::unix(path)?)?.map(|socket| Self { socket, holder }))
    }

    /// Blocks for up to `patience`.
    pub(crate) fn wait(&self, patience: Duration) -> io::Result<KeyAnswer> {
        let patience = Timespec::try_from(patience).map_err(io::Error::other)?;
        // After a signal, the caller asks again.
        let _ = poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&patience));
        self.receive()
    }

    /// Like `wait`, inside the runtime.
    pub(crate) async fn answer(&self, patience: Duration) -> io::Result<KeyAnswer> {
        let watched = readable(self.socket.as_fd())?;
        let _ = timeout(patience, watched.readable()).await;
        self.receive()
    }

    fn receive(&self) -> io::Result<KeyAnswer> {
        let mut secret = Secret::default();
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        // A child must not inherit the listening socket between its arrival and its registration.
        let pause = Pause::begin();
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let buffers = &mut [IoSliceMut::new(&mut *secret)];
        let len = match recvmsg(&self.socket, buffers, &mut control, FLAGS.1).map_err(io::Error::from) {
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::ConnectionReset) => 0,
            received => received?.bytes,
        };
        let listener = control.drain().find_map(|message| match message {
            RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
            _ => None,
        });
        if len == 0 {
            return Ok(KeyAnswer::Nothing);
        }
        if len != secret.len() || !self.holder.is_verified {
            return Ok(KeyAnswer::Unverified);
        }
        // The kernel drops a file descriptor for which the process has no room (unix(7)).
        let listener = Own::opened(&pause, Socket::from(listener.ok_or(rustix::io::Errno::MFILE)?))?;
        if !use_linux() {
            listener.set_cloexec(true)?;
        }
        drop(pause);
        Ok(KeyAnswer::Key(KeySocket::new(listener, self.holder.id, secret)))
    }
}

/// The key, and this node's copy of the listening socket.
pub(crate) struct KeySocket {
    listener: Own<Socket>,
    user: u32,
    pub(crate) secret: Secret,
    /// Clients may use up all file descriptors, and a new node must still get the key.
    spare: Option<Own<UnixDatagram>>,
}

impl KeySocket {
    fn new(listener: Own<Socket>, user: u32, secret: Secret) -> Self {
        PeerUser::prepare();
        Self { listener, user, secret, spare: Own::open(UnixDatagram::unbound).ok() }
    }

    /// Answers new nodes until the future is dropped.
    pub(crate) async fn serve(mut self) {
        loop {
            // A connection may still be in the kernel's backlog, which a new registration reports again.
            let _ = self.serve_until_error().await;
            drop(self.spare.take());
            let _ = (0..BACKLOG).try_for_each(|_| self.answer_next());
            self.spare = Own::open(UnixDatagram::unbound).ok();
            sleep(ERROR_PAUSE).await;
        }
    }

    fn answer_next(&self) -> io::Result<()> {
        let socket = Own::open(|| Ok(self.listener.accept()?.0))?;
        // A node that gets no answer asks again.
        let _ = self.admit(&socket);
        Ok(())
    }

    async fn serve_until_error(&self) -> io::Result<()> {
        let watched = readable(self.listener.as_fd())?;
        loop {
            let mut ready = watched.readable().await?;
            if let Ok(answered) = ready.try_io(|_| self.answer_next()) {
                answered?;
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    fn admit(&self, socket: &Socket) -> io::Result<()> {
        let is_stranger = |peer: PeerUser| !peer.is_verified || ![self.user, 0].contains(&peer.id);
        if use_linux() && is_stranger(PeerUser::of(socket)?) {
            return Ok(rustix::net::send(socket, &REFUSAL, FLAGS.0).map(drop)?);
        }
        if self.user == geteuid().as_raw() {
            // New nodes see the process that has last called `listen`. To verify the user nobody, they need a live one.
            self.listener.listen(BACKLOG)?;
        }
        let descriptors = [self.listener.as_fd()];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        // The buffer of a new connection is empty, so this doesn't block.
        sendmsg(socket, &[IoSlice::new(&*self.secret)], &mut control, FLAGS.0)?;
        Ok(())
    }
}
