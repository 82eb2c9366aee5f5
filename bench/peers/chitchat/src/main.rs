//! Does with chitchat what `rust/src/map` does with the shared map. The first argument is the gossip interval.

mod transport;
#[path = "../../../rust/src/map/workload.rs"]
mod workload;

use std::hint::black_box;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use chitchat::{
    Chitchat, ChitchatConfig, ChitchatHandle, ChitchatId, NodeState, ProtocolVersion, spawn_chitchat,
};
use rustix::time::{ClockId, clock_gettime};
use tokio::runtime::Runtime;
use tokio::time::sleep;

use workload::{ENTRIES_EACH, LIMIT, PAUSE, READER, key, poll_after, read_at, value, writer};

/// After this time, the writes that have arrived so far give the rate. With too short an interval, requests pile up
/// faster than they are answered, and the rest may take minutes.
const WRITE_SPAN: Duration = Duration::from_secs(3);

fn main() -> Result<()> {
    let args: Vec<_> = std::env::args().skip(1).collect();
    let span = |seconds: &str| seconds.parse().map(Duration::from_secs_f64);
    Runtime::new()?.block_on(async {
        match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [interval, "map", count, seconds, periods, changes] => {
                cluster(span(interval)?, count.parse()?, span(seconds)?, periods.parse()?, changes.parse()?)
                    .await
            }
            [interval, "map-write", count, writers, entries] => {
                write(span(interval)?, count.parse()?, writers.parse()?, entries.parse()?).await
            }
            [interval, "map-read", entries, reads] => {
                read(span(interval)?, entries.parse()?, reads.parse()?).await
            }
            [interval, "map-seed", entries] => seed(span(interval)?, entries.parse()?).await,
            [interval, "map-join", seed, entries] => {
                join(span(interval)?, seed.parse()?, entries.parse()?).await
            }
            _ => bail!("arguments: INTERVAL CASE [ARGUMENT...]; see bench/cases/shared_map.py"),
        }
    })
}

async fn start(
    name: &str,
    gossip_interval: Duration,
    seed: Option<SocketAddr>,
    entries: Range<usize>,
) -> Result<ChitchatHandle> {
    let (addr, socket) = transport::bind().await?;
    let config = ChitchatConfig {
        chitchat_id: ChitchatId::new(name, 0, addr),
        cluster_id: "bench".into(),
        gossip_interval,
        listen_addr: addr,
        seed_nodes: seed.iter().map(ToString::to_string).collect(),
        failure_detector_config: Default::default(),
        marked_for_deletion_grace_period: Duration::from_secs(24 * 3600),
        catchup_callback: None,
        extra_liveness_predicate: None,
        protocol_version: ProtocolVersion::V1,
    };
    spawn_chitchat(config, entries.map(|number| (key(number), value(number))).collect(), &socket).await
}

fn address(node: &ChitchatHandle) -> SocketAddr {
    node.chitchat_id().gossip_advertise_addr
}

fn has(node: &Chitchat, writer: &ChitchatId, number: usize) -> bool {
    node.node_state(writer)
        .and_then(|state| state.get(&key(number)))
        .is_some_and(|found| found == value(number))
}

async fn wait_for_all(
    nodes: &[ChitchatHandle],
    what: &str,
    is_done: impl Fn(&Chitchat) -> bool,
) -> Result<()> {
    let begun = Instant::now();
    for node in nodes {
        while !node.with_chitchat(|node| is_done(node)).await {
            ensure!(begun.elapsed() < LIMIT, "{what} did not finish within {LIMIT:?}");
            sleep(poll_after(begun.elapsed())).await;
        }
    }
    Ok(())
}

async fn cluster(
    interval: Duration,
    count: usize,
    span: Duration,
    periods: usize,
    changes: usize,
) -> Result<()> {
    let mut nodes = Vec::new();
    for number in 0..count {
        let entries = number * ENTRIES_EACH..(number + 1) * ENTRIES_EACH;
        nodes.push(start(&format!("node-{number:04}"), interval, nodes.first().map(address), entries).await?);
        // The nodes of a real cluster don't all gossip in the same millisecond.
        sleep(interval / count as u32).await;
    }
    let entries = count * ENTRIES_EACH;
    wait_for_all(&nodes, "filling the map", |node| {
        node.live_nodes().count() == count
            && node.node_states().values().map(|state| state.num_key_values()).sum::<usize>() == entries
    })
    .await?;
    sleep(interval).await;

    for _ in 0..periods {
        let (before, used, begun) = (transport::sent(), cpu(), Instant::now());
        sleep(span).await;
        let node_seconds = begun.elapsed().as_secs_f64() * count as f64;
        let cpu_ms = (cpu() - used) * 1e3 / node_seconds;
        let bytes = (transport::sent() - before) as f64 / node_seconds;
        println!(r#"{{"figure": "idle", "cpu_ms": {cpu_ms}, "bytes": {bytes}}}"#);
    }

    for change in 0..=changes {
        sleep(PAUSE).await;
        let (writer, number, begun) = (&nodes[writer(change, count)], entries + change, Instant::now());
        writer.with_chitchat(|node| node.self_node_state().set(key(number), value(number))).await;
        wait_for_all(&nodes, "a change", |node| has(node, writer.chitchat_id(), number)).await?;
        // The first change is a warm-up.
        if change > 0 {
            println!(r#"{{"figure": "change", "seconds": {}}}"#, begun.elapsed().as_secs_f64());
        }
    }
    Ok(())
}

async fn write(interval: Duration, count: usize, writers: usize, entries: usize) -> Result<()> {
    let data: Vec<_> = (0..entries).map(|number| (key(number), value(number))).collect();
    let mut nodes = Vec::new();
    for number in 0..count {
        nodes.push(start(&format!("node-{number:04}"), interval, nodes.first().map(address), 0..0).await?);
        sleep(interval / count as u32).await;
    }
    wait_for_all(&nodes, "the start", |node| node.live_nodes().count() == count).await?;

    let (used, begun) = (cpu(), Instant::now());
    let mut written = 0;
    while written < entries && begun.elapsed() < WRITE_SPAN {
        let (key, value) = &data[written];
        nodes[written % writers].with_chitchat(|node| node.self_node_state().set(key, value)).await;
        written += 1;
    }
    let mut arrived = 0;
    while arrived < written {
        // tokio's timers are late while the workers are busy. This blocks only the main thread.
        std::thread::sleep(poll_after(begun.elapsed()));
        arrived = (copies(&nodes).await - written) / (count - 1);
        if begun.elapsed() > WRITE_SPAN {
            break;
        }
    }
    let writes = arrived as f64 / begun.elapsed().as_secs_f64();
    let cpu_us = (cpu() - used) * 1e6 / arrived.max(1) as f64;
    println!(r#"{{"figure": "write", "writes": {writes}, "cpu_us": {cpu_us}}}"#);
    // The runtime would first let the members answer all requests that have piled up.
    std::process::exit(0)
}

async fn read(interval: Duration, entries: usize, reads: usize) -> Result<()> {
    let keys: Vec<_> = (0..entries).map(key).collect();
    let reader = start(READER, interval, None, 0..entries).await?;
    let seconds_of = async |steps: usize| -> Result<f64> {
        let begun = Instant::now();
        for step in 0..steps {
            let key = &keys[read_at(step, entries)];
            let read = |node: &mut Chitchat| {
                black_box(node.node_state(reader.chitchat_id())?.get(key)).map(str::len)
            };
            reader.with_chitchat(read).await.context("an entry is missing")?;
        }
        Ok(begun.elapsed().as_secs_f64())
    };
    seconds_of(entries).await?;
    println!(r#"{{"figure": "read", "reads": {}}}"#, reads as f64 / seconds_of(reads).await?);
    Ok(())
}

/// The entries of all members together. Each write raises its writer's version by one, and they arrive in order.
async fn copies(nodes: &[ChitchatHandle]) -> usize {
    let mut copies = 0;
    for node in nodes {
        let versions =
            |node: &mut Chitchat| node.node_states().values().map(NodeState::max_version).sum::<u64>();
        copies += node.with_chitchat(versions).await as usize;
    }
    copies
}

async fn seed(interval: Duration, entries: usize) -> Result<()> {
    let node = start("seed", interval, None, 0..entries).await?;
    println!(r#"{{"addr": "{}"}}"#, address(&node));
    // This blocks only the main thread. The node runs on the workers.
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink())?;
    Ok(())
}

async fn join(interval: Duration, seed: SocketAddr, entries: usize) -> Result<()> {
    let (before, used, begun) = (resident()?, cpu(), Instant::now());
    let nodes = [start("newcomer", interval, Some(seed), 0..0).await?];
    let seed = ChitchatId::new("seed", 0, seed);
    // Entries arrive in the order in which they were written.
    wait_for_all(&nodes, "the join", |node| has(node, &seed, entries - 1)).await?;
    let (seconds, cpu) = (begun.elapsed().as_secs_f64(), cpu() - used);
    let is_complete =
        nodes[0].with_chitchat(|node| (0..entries).all(|number| has(node, &seed, number))).await;
    ensure!(is_complete, "entries are missing after the join");
    let memory = (resident()? - before) / entries as f64;
    println!(r#"{{"figure": "join", "seconds": {seconds}, "cpu": {cpu}, "memory": {memory}}}"#);
    Ok(())
}

/// The CPU time of this process, in seconds.
fn cpu() -> f64 {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    used.tv_sec as f64 + used.tv_nsec as f64 / 1e9
}

/// The resident memory of this process, in bytes.
fn resident() -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
    Ok(kib.context("/proc/self/status has no VmRSS")?.parse::<f64>()? * 1024.0)
}
