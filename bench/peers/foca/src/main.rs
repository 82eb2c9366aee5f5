//! One agent on foca, until standard input ends: `gossip-bench-foca node NAME`. `cases/processes.py` describes the dialogue.

mod agent;

use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::task::LocalSet;

use agent::{Id, Node};

/// The size of the cluster in `cases/process.py`. foca derives its settings from it.
const PROCESSES: usize = 50;

fn main() {
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    LocalSet::new().block_on(&runtime, node());
}

async fn node() {
    let node = Node::start(PROCESSES).await.expect("loopback has a free port");
    println!("{{\"addr\": \"{}\"}}", node.id.addr);
    let (sender, mut lines) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        std::io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    while let Some(line) = lines.recv().await {
        if let Ok(addr) = line.parse() {
            let _ = node.seeds.send(Id { addr, start: 0 });
        }
        println!("{{\"members\": {}}}", node.members.get());
    }
}
