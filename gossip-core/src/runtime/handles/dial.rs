//! Connections to the services of other nodes, for programs with or without a node.

use std::io;
use std::net::TcpStream;
use std::time::Duration;

use tokio::runtime::Handle;

use crate::mux::routes::listener_id;
use crate::net;
use crate::net::error::NetError;
use crate::runtime::clock::Clock;
use crate::runtime::error::Error;

/// Connects to `to` (`host:port` or `[v6]:port`), trying each of its addresses within `timeout`. Returns a blocking
/// socket with `TCP_NODELAY` set. [`Pool::dial`](crate::Pool::dial) also accepts a member's name.
///
/// `id` selects a listener, and must not be in `0xFE00` to `0xFEFF`. Without it, the first bytes that you write select
/// a prefix listener or the native one.
pub fn dial(to: &str, id: Option<u16>, timeout: Duration) -> Result<TcpStream, Error> {
    let id = id.map(listener_id).transpose().map_err(NetError::from)?;
    Ok(net::tcp::dial::dial(to, id, timeout, &clock())?)
}

/// Like [`dial`], but it gives up as soon as `check` fails.
#[doc(hidden)]
pub fn dial_checked(
    to: &str,
    id: Option<u16>,
    timeout: Duration,
    check: impl Fn() -> Result<(), Error>,
) -> Result<TcpStream, Error> {
    let id = id.map(listener_id).transpose().map_err(NetError::from)?;
    let dialled = net::tcp::dial::dial_while(to, id, timeout, &clock(), &|| check().is_ok());
    dialled.map_err(|error| check().err().unwrap_or_else(|| error.into()))
}

/// Like [`dial`], for a tokio task. Fails with [`NetError::Register`] outside tokio.
pub async fn dial_async(
    to: &str,
    id: Option<u16>,
    timeout: Duration,
) -> Result<tokio::net::TcpStream, Error> {
    dial_with_dns_config(to, id, None, timeout).await
}

/// Like [`dial_async`], with a pool's `dns_config_path`.
pub(super) async fn dial_with_dns_config(
    to: &str,
    id: Option<u16>,
    dns_config: Option<&str>,
    timeout: Duration,
) -> Result<tokio::net::TcpStream, Error> {
    let id = id.map(listener_id).transpose().map_err(NetError::from)?;
    Handle::try_current().map_err(|error| NetError::Register(io::Error::other(error)))?;
    Ok(net::tcp::dial::dial_in_task(to, id, dns_config, timeout, &clock()).await?)
}

fn clock() -> net::wait::clock::TimeSource {
    let clock = Clock::start();
    net::wait::clock::TimeSource::new(move || clock.now())
}
