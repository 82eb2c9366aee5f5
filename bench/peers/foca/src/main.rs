//! Clusters of agents on foca in one thread, measured as `gossip-bench` measures ours:
//! `gossip-bench-foca node NAME | broadcast NODES TIMES`.

mod agent;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep};

use agent::{Command, Heard, Id, Node};

const PATIENCE: Duration = Duration::from_secs(20);
const SETTLE: Duration = Duration::from_secs(2);
const LOOK: Duration = Duration::from_millis(5);
/// foca's interval between probes.
const RHYTHM: Duration = Duration::from_secs(1);
/// As in the other programs.
const SINGLE_PATIENCE: f64 = 5.0;
const SIZE: usize = 100;
/// The size of the cluster in `cases/process.py`. foca derives its settings from it.
const PROCESSES: usize = 50;

fn main() {
    let args: Vec<_> = std::env::args().skip(1).collect();
    let number = |at: usize| args.get(at).and_then(|text| text.parse::<usize>().ok());
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    LocalSet::new().block_on(&runtime, async {
        match (args.first().map(String::as_str), number(1), number(2)) {
            (Some("node"), ..) => node().await,
            (Some("broadcast"), Some(count), Some(times)) => broadcast(count, times).await,
            _ => {
                eprintln!("usage: gossip-bench-foca node NAME | broadcast NODES TIMES");
                std::process::exit(2);
            }
        }
    });
}

/// Nodes that know each other, most of them: a datagram of foca's that is lost in the storm is
/// made up for in minutes only.
async fn settled(count: usize, heard: &Heard) -> Vec<Node> {
    let mut nodes = Vec::new();
    for number in 0..count {
        nodes.push(Node::start(count, Rc::clone(heard)).await.expect("loopback has a free port"));
    }
    let begun = Instant::now();
    let agreed = || nodes.iter().all(|node| node.members.get() == count);
    while !agreed() && begun.elapsed() < PATIENCE {
        // Nodes that lack members ask again, one after the other: a node probes in the rhythm of its join, and
        // those of a real cluster don't probe all in the same millisecond.
        for node in nodes.iter().skip(1).filter(|node| node.members.get() < count) {
            let _ = node.commands.send(Command::Join(nodes[0].id.clone()));
            sleep(RHYTHM / count as u32).await;
        }
        sleep(LOOK).await;
    }
    sleep(SETTLE).await;
    nodes
}

/// Runs one node until standard input ends. `cases/processes.py` describes the dialogue.
async fn node() {
    let node = Node::start(PROCESSES, Heard::default()).await.expect("loopback has a free port");
    println!("{{\"addr\": \"{}\"}}", node.id.addr);
    let (sender, mut lines) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        std::io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    while let Some(line) = lines.recv().await {
        if let Ok(addr) = line.parse() {
            let _ = node.commands.send(Command::Join(Id { addr, start: 0 }));
        }
        println!("{{\"members\": {}}}", node.members.get());
    }
}

async fn broadcast(count: usize, times: usize) {
    let heard: Heard = Rc::new(RefCell::new(vec![(0, Instant::now()); times]));
    let nodes = settled(count, &heard).await;
    for number in 0..times {
        let mut message = vec![7; SIZE];
        message[..8].copy_from_slice(&(number as u64).to_be_bytes());
        let begun = Instant::now();
        let _ = nodes[(number * 37) % count].commands.send(Command::Broadcast(message));
        while heard.borrow()[number].0 < count - 1 && begun.elapsed().as_secs_f64() < SINGLE_PATIENCE {
            sleep(LOOK).await;
        }
        let (reached, last) = heard.borrow()[number];
        let complete = reached >= count - 1;
        let seconds = if complete { (last - begun).as_secs_f64() } else { SINGLE_PATIENCE };
        println!(
            "{{\"figure\": \"broadcast\", \"seconds\": {seconds}, \"complete\": {}}}",
            u8::from(complete)
        );
    }
}
