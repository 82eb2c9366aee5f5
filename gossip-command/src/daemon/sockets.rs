//! The sockets on which the agent serves its routes.

use std::cell::Cell;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::rc::Rc;

use gossip_core::Gossip;
use socket2::{Domain, Socket, Type};

use crate::base::failure::{Failure, Result, reason};
use crate::config::control_socket::{open_control, usual_paths};
use crate::config::settings::{ControlSocket, ReadAccess, Settings};
use crate::config::tokens::new_token;
use crate::http::access::Access;
use crate::http::server::Server;
use crate::routes::entrance::Entrance;
use crate::routes::shared::{Link, Routes};

const BACKLOG: i32 = 128;

/// It generates a read token if the dashboard needs one and the settings have none. `None` without a dashboard.
pub(super) fn link_of(settings: &Settings, address: SocketAddr) -> Result<Option<Link>> {
    if settings.http == ReadAccess::Off {
        return Ok(None);
    }
    let host = match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        host => host,
    };
    let url =
        format!("http://{}/", SocketAddr::new(host, settings.http_port.unwrap_or_else(|| address.port())));
    let is_generated = settings.http == ReadAccess::Token && settings.read_token.is_none();
    let read_token = if is_generated { Some(new_token()?) } else { settings.read_token.clone() };
    Ok(Some(Link { url, read_token, is_generated }))
}

/// Only a socket that the user has asked for is required. The usual one is missing in a read-only container, for example.
pub(super) fn control_socket(
    setting: &ControlSocket,
    address: SocketAddr,
    warnings: &mut Vec<String>,
) -> Result<Option<(PathBuf, UnixListener)>> {
    let paths = match setting {
        ControlSocket::Off => return Ok(None),
        ControlSocket::At(path) => return Ok(Some((path.clone(), open_control(path)?))),
        ControlSocket::Usual => usual_paths(address),
    };
    let mut last_failure = None;
    for path in paths {
        match open_control(&path) {
            Ok(listener) => return Ok(Some((path, listener))),
            Err(failure) => last_failure = Some(failure),
        }
    }
    warnings.extend(last_failure.map(|failure| format!("running without a control socket: {failure}")));
    Ok(None)
}

/// The control socket has its own server, so that the network can't use up its connections.
#[derive(Default)]
pub(super) struct Servers {
    servers: Vec<Rc<Server<Entrance>>>,
    pub(super) refused: Rc<Cell<u64>>,
}

impl Servers {
    fn add(&mut self, routes: &Rc<Routes>, access: Access) -> Rc<Server<Entrance>> {
        let server = Server::new(Entrance { routes: Rc::clone(routes), access }, Rc::clone(&self.refused));
        self.servers.push(Rc::clone(&server));
        server
    }

    pub(super) fn serve_control(&mut self, routes: &Rc<Routes>, listener: UnixListener) -> Result<()> {
        let served = self.add(routes, Access::TRUSTED).serve(listener.into());
        served.map_err(|error| {
            Failure::failed(format!("the control socket cannot be served: {}", reason(&error)))
        })
    }

    pub(super) fn serve_http(
        &mut self,
        routes: &Rc<Routes>,
        node: &Gossip,
        access: Access,
        port: Option<u16>,
    ) -> Result<()> {
        let server = self.add(routes, access);
        server.serve_shared(node.to_async().listen_tcp()?);
        let Some(port) = port else { return Ok(()) };
        for mut address in node.local_addrs().iter().copied() {
            address.set_port(port);
            listen(address).and_then(|listener| server.serve(listener)).map_err(|error| {
                Failure::failed(format!(
                    "cannot listen on {address}: {}; choose another --http-port",
                    reason(&error)
                ))
            })?;
        }
        Ok(())
    }

    pub(super) async fn close(&self) {
        for server in &self.servers {
            server.close().await;
        }
    }
}

fn listen(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket)
}
