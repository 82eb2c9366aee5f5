//! What this library does in the benchmarks that compare it with others: `gossip-bench CASE`.
//!
//! `bench/bench.py` builds and runs it. Each case prints a line of JSON for each figure.

mod churn;
mod cluster;
mod dial;
mod idle;
mod listener;
mod map;
mod measure;
mod member;
mod node;
mod push_pull;
mod records;
mod serve;
mod simulated;

use std::process::ExitCode;
use std::str::FromStr;
use std::time::Duration;

fn main() -> ExitCode {
    let args: Vec<_> = std::env::args().skip(1).collect();
    if args.first().is_some_and(|case| case != "quiet") {
        measure::stop_counting();
    }
    match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["change", kind, count] => churn::change(kind, number(count)),
        ["churn", ending, minutes] => churn::aftermath(ending, number(minutes)),
        ["listener", name] => listener::run(name),
        ["member", name, addr, seed] => member::run(name, number(addr), seed),
        ["map", count, seconds, periods, changes] => {
            map::cluster(number(count), span(seconds), number(periods), number(changes))
        }
        ["map-read", entries, reads] => map::read(number(entries), number(reads)),
        ["map-write", count, writers, entries, batch] => {
            map::write(number(count), number(writers), number(entries), number(batch))
        }
        ["map-seed", entries] => map::seed(number(entries)),
        ["map-join", seed, entries] => map::join(seed, number(entries)),
        ["quiet", gossip] => serve::quiet_pool(span(gossip)),
        ["push-pull", to, count] => push_pull::run(to, number(count)),
        ["idle", pools, rest, seconds] => idle::pools(number(pools), span(rest), span(seconds)),
        ["simulated", count, preset, keys] => simulated::run(number(count), preset, keys == "encrypted"),
        ["dial", way, times] => dial::run(way == "shared", number(times)),
        _ => {
            eprintln!(
                "usage: gossip-bench CASE [ARGUMENT...]; see bench/cases for the cases and their arguments"
            );
            return ExitCode::from(2);
        }
    }
    ExitCode::SUCCESS
}

fn number<T: FromStr>(text: &str) -> T {
    text.parse().unwrap_or_else(|_| panic!("{text} is not a number"))
}

fn span(seconds: &str) -> Duration {
    Duration::from_secs_f64(number(seconds))
}
