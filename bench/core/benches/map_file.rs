//! What a `map_file` costs, with real pools and a real disk. Prints a table of the results.
//!
//! The files are in the folder for temporary files; `TMPDIR` selects the disk. `MAP_FILE_ENTRIES` replaces the 100,000.

#![allow(clippy::disallowed_methods, reason = "it measures real time")]

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use gossip_core::{Config, Gossip, Pool, PoolConfig, Put};

const VALUE: [u8; 100] = [7; 100];
const PATIENCE: Duration = Duration::from_secs(120);

/// Each result is the median of so many runs.
const RUNS: usize = 5;

/// A run of writes spans several saves.
const WRITING: Duration = Duration::from_secs(3);

fn node(name: &str) -> Gossip {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    Gossip::new(Config { name: name.into(), bind_addr, bind_port: 0, ..Config::default() }).unwrap()
}

fn start(file: Option<&Path>) -> (Gossip, Pool) {
    let map_file = file.map(|path| path.to_str().unwrap().to_owned()).unwrap_or_default();
    let node = node("a");
    let pool =
        node.register_pool(PoolConfig { map_size: 1 << 30, map_file, ..PoolConfig::lan(1) }, None).unwrap();
    node.start().unwrap();
    (node, pool)
}

/// Consecutive numbers are far apart in the map, and in memory.
fn keys(count: usize) -> Vec<String> {
    (0..count as u32).map(|number| format!("key/{:010}", number.wrapping_mul(2_654_435_761))).collect()
}

fn put_all(pool: &Pool, keys: &[String]) {
    let batch: Vec<_> = keys.iter().map(|key| (key.as_str(), &VALUE[..], Put::default())).collect();
    pool.put_many(&batch).unwrap();
}

fn saves(pool: &Pool) -> u64 {
    pool.stats().unwrap().machine.map_saves
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// Overwrites the entries, `batch` at a time, and returns the writes a second.
fn write_rate(file: Option<&Path>, keys: &[String], batch: usize) -> f64 {
    let (node, pool) = start(file);
    put_all(&pool, keys);
    let (begun, mut written) = (Instant::now(), 0);
    for part in keys.chunks(batch).cycle().take_while(|_| begun.elapsed() < WRITING) {
        match part {
            [key] => pool.put(key, &VALUE, Put::default()).unwrap(),
            _ => put_all(&pool, part),
        }
        written += part.len();
    }
    let rate = written as f64 / begun.elapsed().as_secs_f64();
    assert!(file.is_none() || saves(&pool) > 0);
    node.shutdown(PATIENCE).unwrap();
    file.inspect(|file| fs::remove_file(file).unwrap());
    rate
}

/// Changes one entry, and returns the milliseconds until the whole map is on the disk. A leave skips the rest between
/// two saves.
fn save(pool: &Pool) -> f64 {
    pool.add_seeds(&[pool.local_node().unwrap().addr().to_string()]).unwrap();
    let deadline = Instant::now() + PATIENCE;
    let begun = loop {
        let begun = Instant::now();
        // Writes fail until the seed has undone the previous leave.
        if pool.put("changed", &VALUE, Put::default()).is_ok() {
            break begun;
        }
        assert!(begun < deadline);
        thread::sleep(Duration::from_millis(1));
    };
    pool.leave(PATIENCE).unwrap();
    begun.elapsed().as_secs_f64() * 1000.0
}

/// The highest resident memory since the last call, in MB. Zero except on Linux.
fn peak_memory() -> f64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap_or("0");
    // Sets the peak to the present value (proc_pid_clear_refs(5)).
    let _ = fs::write("/proc/self/clear_refs", "5");
    line.trim_end_matches("kB").trim().parse::<f64>().unwrap() * 1024.0 / 1e6
}

/// The longest wait for an ack of `node` while `work` runs, in milliseconds.
fn slowest_ack(pinger: &Pool, node: &Gossip, work: impl FnOnce()) -> f64 {
    let (addr, is_done) = (format!("a/{}", node.local_addr()), AtomicBool::new(false));
    thread::scope(|scope| {
        let pings = scope.spawn(|| {
            let mut slowest = Duration::ZERO;
            while !is_done.load(Relaxed) {
                slowest = slowest.max(pinger.ping(addr.as_str(), PATIENCE).unwrap());
                thread::sleep(Duration::from_micros(500));
            }
            slowest
        });
        work();
        is_done.store(true, Relaxed);
        pings.join().unwrap().as_secs_f64() * 1000.0
    })
}

struct Costs {
    file_mb: f64,
    save_ms: f64,
    restore_ms: f64,
    memory_mb: f64,
    /// During saves, and for as long without them.
    ack_ms: [f64; 2],
    idle_saves: u64,
}

fn costs(file: &Path, count: usize) -> Costs {
    let (node, pool) = start(Some(file));
    put_all(&pool, &keys(count));
    pool.leave(PATIENCE).unwrap();
    peak_memory();
    let before = peak_memory();
    let save_ms = median((0..RUNS).map(|_| save(&pool)).collect());
    let memory_mb = peak_memory() - before;

    let other = self::node("b");
    let pinger = other.register_pool(PoolConfig::lan(1), None).unwrap();
    other.start().unwrap();
    let begun = Instant::now();
    let saving = slowest_ack(&pinger, &node, || (0..RUNS).for_each(|_| _ = save(&pool)));
    let took = begun.elapsed();
    let ack_ms = [saving, slowest_ack(&pinger, &node, || thread::sleep(took))];
    node.shutdown(PATIENCE).unwrap();
    drop((node, pool));

    let restore = |_| {
        let begun = Instant::now();
        let (node, pool) = start(Some(file));
        let took = begun.elapsed().as_secs_f64() * 1000.0;
        assert_eq!(pool.map().unwrap().len(), count + 1);
        node.shutdown(PATIENCE).unwrap();
        took
    };
    let restore_ms = median((0..RUNS).map(restore).collect());
    let (node, pool) = start(Some(file));
    thread::sleep(WRITING);
    let (idle_saves, file_mb) = (saves(&pool), fs::metadata(file).unwrap().len() as f64 / 1e6);
    node.shutdown(PATIENCE).unwrap();
    fs::remove_file(file).unwrap();
    Costs { file_mb, save_ms, restore_ms, memory_mb, ack_ms, idle_saves }
}

fn main() {
    let count = env::var("MAP_FILE_ENTRIES").map_or(100_000, |text| text.trim().parse().unwrap());
    let folder = env::temp_dir().join(format!("gossip-bench-map-{}", std::process::id()));
    fs::create_dir(&folder).unwrap();
    let file = &folder.join("map");

    let [small, large] = [count, count * 10].map(|count| costs(file, count));
    println!("| | {count} entries of 100 bytes | ten times as many |\n| --- | ---: | ---: |");
    let row = |name, unit, of: fn(&Costs) -> f64| {
        println!("| {name} | {:.1}{unit} | {:.1}{unit} |", of(&small), of(&large));
    };
    row("file", " MB", |costs| costs.file_mb);
    row("save", " ms", |costs| costs.save_ms);
    row("start, with its first save", " ms", |costs| costs.restore_ms);
    row("memory for a save", " MB", |costs| costs.memory_mb);
    row("slowest ack during saves", " ms", |costs| costs.ack_ms[0]);
    row("slowest ack without saves", " ms", |costs| costs.ack_ms[1]);
    row("saves of an idle node", "", |costs| costs.idle_saves as f64);

    println!("\n| writes a second | without a file | with a file | share |\n| --- | ---: | ---: | ---: |");
    let keys = keys(count);
    for (name, batch) in [("put", 1), ("put_many", 1000)] {
        // In turns, so that a change of the machine's load affects both.
        let runs = (0..RUNS).map(|_| (write_rate(None, &keys, batch), write_rate(Some(file), &keys, batch)));
        let (without, with): (Vec<_>, Vec<_>) = runs.unzip();
        let (without, with) = (median(without), median(with));
        println!("| `{name}` | {without:.0} | {with:.0} | {:.2} |", with / without);
    }
    fs::remove_dir_all(folder).unwrap();
}
