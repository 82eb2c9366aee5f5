//! A node of memberlist's port to Rust, measured as `gossip-bench` measures this library:
//! `gossip-bench-al8n node NAME`. It has a wire format of its own.

use std::net::SocketAddr;

use memberlist::Options;
use memberlist::delegate::VoidDelegate;
use memberlist::net::NetTransportOptions;
use memberlist::proto::MaybeResolvedAddress;
use memberlist::tokio::{TokioSocketAddrResolver, TokioTcp, TokioTcpMemberlist};
use smol_str::SmolStr;
use tokio::runtime::Builder;

type List = TokioTcpMemberlist<SmolStr, TokioSocketAddrResolver, VoidDelegate<SmolStr, SocketAddr>>;
type Transport = NetTransportOptions<SmolStr, TokioSocketAddrResolver, TokioTcp>;

fn main() {
    let args: Vec<_> = std::env::args().skip(1).collect();
    let ["node", name] = args.iter().map(String::as_str).collect::<Vec<_>>()[..] else {
        eprintln!("usage: gossip-bench-al8n node NAME");
        std::process::exit(2);
    };
    Builder::new_multi_thread().enable_all().build().expect("a runtime").block_on(node(name));
}

async fn create(name: &str) -> List {
    let mut transport = Transport::new(SmolStr::new(name));
    transport.add_bind_address(SocketAddr::from(([127, 0, 0, 1], 0)));
    List::new(transport, Options::lan()).await.expect("a node")
}

/// Runs one node until standard input ends. `cases/processes.py` describes the dialogue.
async fn node(name: &str) {
    let list = create(name).await;
    println!("{{\"addr\": \"{}\"}}", list.advertise_address());
    // This blocks only the main thread. The node runs on the workers.
    for line in std::io::stdin().lines().map_while(Result::ok) {
        if let Ok(seed) = line.parse() {
            let _ = list.join(MaybeResolvedAddress::resolved(seed)).await;
        }
        println!("{{\"members\": {}}}", list.num_online_members().await);
    }
}
