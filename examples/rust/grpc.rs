//! tonic serves gRPC on the listener of the axum example, next to its HTTP routes.
//!
//! ```sh
//! cargo test -p gossip-examples --features grpc --test grpc
//! ```

#[allow(dead_code)]
mod axum_service;

use std::net::SocketAddr;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::Request;
use axum::response::IntoResponse;
use axum::routing::post;
use bytes::{Buf, BufMut};
use gossip_core::{AsyncGossip, Config, PoolConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::server::UnaryService;
use tonic::transport::Channel;

const PATIENCE: Duration = Duration::from_secs(100);

/// Messages are plain bytes, so that the test needs no protoc.
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

struct Echo;

impl UnaryService<Bytes> for Echo {
    type Response = Bytes;
    type Future = std::future::Ready<Result<tonic::Response<Bytes>, Status>>;

    fn call(&mut self, request: tonic::Request<Bytes>) -> Self::Future {
        std::future::ready(Ok(tonic::Response::new(request.into_inner())))
    }
}

/// What a generated server does for each method.
async fn echo(request: Request) -> impl IntoResponse {
    tonic::server::Grpc::new(Raw).unary(Echo, request).await
}

async fn call(channel: Channel, message: Bytes) {
    let mut client = tonic::client::Grpc::new(channel);
    let path = "/example.Echo/Echo".parse().unwrap();
    client.ready().await.unwrap();
    let response = client.unary(tonic::Request::new(message.clone()), path, Raw).await.unwrap();
    assert!(response.into_inner() == message, "{} bytes came back changed", message.len());
}

async fn members_over_http(addr: SocketAddr) -> String {
    let mut stream = TcpStream::connect(addr).await.unwrap();
    let mut response = String::new();
    stream.write_all(b"GET /members HTTP/1.0\r\n\r\n").await.unwrap();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

fn node(name: &str) -> AsyncGossip {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    AsyncGossip::new(Config { name: name.into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap()
}

#[tokio::test]
async fn grpc_http_and_gossip_share_a_port() {
    let ada = node("ada");
    let addr = ada.local_addr();
    let (stop, stopped) = oneshot::channel();
    let grpc = Router::new().route_service("/example.Echo/{*method}", post(echo));
    let client = async {
        let bob = node("bob");
        let pool = bob.register_pool(PoolConfig::lan(1), None).unwrap();
        bob.start().unwrap();
        pool.join(&[addr.to_string()], PATIENCE).await.unwrap();

        let mut calls = JoinSet::new();
        for _ in 0..3 {
            let channel = Channel::from_shared(format!("http://{addr}")).unwrap().connect().await.unwrap();
            for size in [0, 1, 100_000, 4_000_000] {
                calls.spawn(call(channel.clone(), (0..size).map(|index| (index % 251) as u8).collect()));
            }
        }
        calls.join_all().await;
        assert!(members_over_http(addr).await.contains("ada "));
        stop.send(()).unwrap();
        bob
    };

    let server = axum_service::serve(ada, Vec::new(), grpc, stopped);
    let (served, _bob) = timeout(PATIENCE, async { tokio::join!(server, client) }).await.unwrap();

    served.unwrap();
}
