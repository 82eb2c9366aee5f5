//! A web service with axum that serves HTTP and gossip on one port.
//!
//! ```sh
//! cargo run --example axum_service -- ada 127.0.0.1:7001
//! cargo run --example axum_service -- bob 127.0.0.1:7002 127.0.0.1:7001
//! curl 127.0.0.1:7001/members
//! curl -d hello 127.0.0.1:7001/members/bob
//! ```

use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use gossip_core::{Asks, AsyncGossip, AsyncListener, AsyncPool, Config, Event, Events, Notice, PoolConfig};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use tokio::net::TcpStream;
use tokio::sync::oneshot;

const TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<_> = std::env::args().skip(1).collect();
    let [name, addr, seeds @ ..] = &args[..] else {
        return Err("usage: axum_service NAME IP:PORT [SEED...]".into());
    };
    let addr: SocketAddr = addr.parse()?;
    let config = Config {
        name: name.clone(),
        bind_addr: vec![addr.ip()],
        bind_port: addr.port(),
        ..Config::default()
    };

    let (mut signals, (stop, stopped)) = (Signals::new([SIGINT, SIGTERM])?, oneshot::channel());
    std::thread::spawn(move || {
        signals.forever().next();
        stop.send(())
    });
    serve(AsyncGossip::new(config)?, seeds.to_vec(), Router::new(), stopped).await
}

/// `more_routes` may contain gRPC services, as in `grpc.rs`.
pub(crate) async fn serve(
    node: AsyncGossip,
    seeds: Vec<String>,
    more_routes: Router,
    stopped: oneshot::Receiver<()>,
) -> Result<(), Box<dyn Error>> {
    let events = Events::new(1024);
    let config = PoolConfig { seeds, ..PoolConfig::lan(1) };
    let pool = node.register_pool(config, Some(events.delegate(0, Asks::default())))?;
    let port = GossipPort { listener: node.listen_tcp()? };
    node.start()?;
    tokio::spawn(print_events(events));

    let app = Router::new()
        .route("/members", get(members))
        .route("/members/{name}", post(send))
        .with_state(pool)
        .route("/metrics", get(metrics))
        .with_state(node.clone())
        .merge(more_routes);
    let (close, closed) = oneshot::channel();
    let server = axum::serve(port, app).with_graceful_shutdown(async { closed.await.unwrap_or(()) });
    let server = tokio::spawn(server.into_future());

    // Close the listener, finish the running requests, leave, and shut down.
    let _ = stopped.await;
    let _ = close.send(());
    if tokio::time::timeout(TIMEOUT, server).await.is_err() {
        eprintln!("some requests did not finish in time");
    }
    node.leave(TIMEOUT).await?;
    Ok(node.shutdown(TIMEOUT).await?)
}

async fn members(State(pool): State<AsyncPool>) -> String {
    pool.members().iter().map(|member| format!("{} {}\n", member.name(), member.addr())).collect()
}

async fn send(State(pool): State<AsyncPool>, Path(name): Path<String>, body: Bytes) -> (StatusCode, String) {
    // `send_reliable` also accepts text, but then a client could name any address.
    let Some(member) = pool.members().find(name.as_bytes()).cloned() else {
        return (StatusCode::NOT_FOUND, "no such member\n".into());
    };
    match pool.send_reliable(&member, &body, TIMEOUT).await {
        Ok(_) => (StatusCode::OK, "delivered\n".into()),
        Err(error) => (StatusCode::BAD_GATEWAY, format!("{error}\n")),
    }
}

async fn metrics(State(node): State<AsyncGossip>) -> String {
    node.metrics().await
}

async fn print_events(events: Arc<Events>) {
    while let Ok(event) = events.next().await {
        let Event::Told { notice, .. } = event else { continue };
        match notice {
            Notice::Joined(member) | Notice::Left(member) => println!("{member}: {}", member.state),
            Notice::Message(message) => println!("message: {}", message.bytes.escape_ascii()),
            Notice::Ended => break,
            _ => {}
        }
    }
}

/// Gives axum the connections that aren't gossip.
struct GossipPort {
    listener: AsyncListener,
}

impl axum::serve::Listener for GossipPort {
    type Io = TcpStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        if let Ok(connection) = self.listener.accept().await {
            return connection;
        }
        // The node has been shut down.
        std::future::pending().await
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        Ok(self.listener.local_addr())
    }
}
