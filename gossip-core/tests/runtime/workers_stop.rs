//! What the stop of a worker does about its writes.

#![cfg(target_os = "linux")]

use std::sync::{Arc, Mutex};

use gossip_core::{ConnectedPool, Error, LogLevel, LogSink, Put};

use super::support::*;
use super::workers::{Host, value};

const LAST_COPY: &str = "had the last copy of the map";

fn warnings_of(worker: &ConnectedPool) -> Arc<Mutex<String>> {
    let log = Arc::new(Mutex::new(String::new()));
    let text = Arc::clone(&log);
    let sink: LogSink = Arc::new(move |record| {
        let line = record.to_string();
        // Cargo sets an empty `GOSSIP_MAP_FILE`, which causes a warning of its own.
        if !line.contains("map_file is empty") {
            text.lock().unwrap().push_str(&line);
        }
    });
    worker.node().set_log(LogLevel::Warn, Some(sink)).unwrap();
    log
}

#[test]
fn a_worker_with_seeds_fails_only_if_its_own_writes_are_lost() {
    let host = Host::new();
    let seed = host.seed();
    let settings = [("seeds", seed.as_str())];
    let (writer, reader) = (host.worker(&settings), host.worker(&settings));
    writer.put("flag", b"on", Put::default()).unwrap();
    let log = warnings_of(&reader);

    assert!(!writer.disconnect(PATIENCE).unwrap().writes_may_be_lost);
    assert!(reader.disconnect(PATIENCE).unwrap().writes_may_be_lost);
    assert!(log.lock().unwrap().contains(LAST_COPY));

    let lone = host.worker(&settings);
    lone.put("flag", b"on", Put::default()).unwrap();
    let error = lone.disconnect(PATIENCE).unwrap_err();
    assert!(matches!(&error, Error::WritesLost(cause) if cause.contains("GOSSIP_MAP_FILE")), "{error}");
}

#[test]
fn a_worker_with_neither_seeds_nor_a_file_only_warns() {
    for settings in [&[][..], &[("worker_ports", "0")]] {
        let worker = Host::new().worker(settings);
        let log = warnings_of(&worker);
        worker.put("flag", b"on", Put::default()).unwrap();

        assert!(worker.disconnect(PATIENCE).unwrap().writes_may_be_lost);

        assert!(log.lock().unwrap().contains(LAST_COPY));
    }
}

#[test]
fn a_worker_without_shared_entries_stops_quietly() {
    let worker = Host::new().worker(&[]);
    let log = warnings_of(&worker);
    worker.put("load", b"1", Put { own: true, ttl: None }).unwrap();

    drop(worker);

    let log = log.lock().unwrap();
    assert!(!log.contains("of the map") && !log.contains("leave"), "{log}");
}

#[test]
fn a_dropped_worker_hands_its_writes_over_or_logs_their_loss() {
    let host = Host::new();
    let seed = host.seed();
    let (service, tool) = (host.worker(&[("seeds", &seed)]), host.worker(&[]));
    for number in 0..50 {
        tool.put(&number.to_string(), b"1", Put::default()).unwrap();
    }

    drop(tool);

    assert!((0..50).all(|number| value(&service, &number.to_string()).is_some()));
    assert_eq!(service.stats().unwrap().machine.crashes, 0);
    let log = warnings_of(&service);
    service.put("flag", b"on", Put::default()).unwrap();
    drop(service);
    eventually("it has warned", || log.lock().unwrap().contains("writes to the map may be lost"));
}
