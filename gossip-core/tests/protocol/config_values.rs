//! Values of settings as people type them.

use gossip_core::{ConfigError, LogLevel, POOL_KEYS, PoolConfig, config_keys};

fn read(key: &str, text: &str) -> Result<String, ConfigError> {
    let mut config = PoolConfig::default();
    config_keys::set(POOL_KEYS, &mut config, key, text)?;
    config_keys::get(POOL_KEYS, &config, key)
}

#[test]
fn all_spellings_of_a_value_mean_the_same() {
    let minutes =
        ["90000", "+90000", "90000ms", "90_000ms", "90s", "90 S", "90\u{a0}s", "9e1s", "1.5min", ".025h"];
    for (key, expected, texts) in [
        ("probe_interval", "90000ms", &minutes[2..]),
        ("probe_interval_ms", "90000", &minutes),
        ("probe_interval", "1ms", &["1ms", "0.001s", "1.4ms"]),
        ("probe_interval", "1001ms", &["1001ms", "1.001s"]),
        ("probe_interval", "0ms", &["0", " 0\r\n", "0s"]),
        ("map_size", "1073741824", &["1073741824", "1048576KiB", "1024 mib", "1GiB"]),
        ("require_node_names", "true", &["true", "True", "YES", "on", "1"]),
        ("broadcast_mode", "relay", &["relay", "Relay"]),
        ("seeds", "a,b", &["a, b", "a\r\nb"]),
    ] {
        for text in texts.iter().flat_map(|text| [text.to_string(), format!("\u{feff} {text}\r\n")]) {
            assert_eq!(read(key, &text).unwrap(), expected, "{key} {text:?}");
        }
    }
    for text in ["warn", "warning", " WARNING\n"] {
        assert_eq!(text.parse::<LogLevel>().unwrap(), LogLevel::Warn);
    }
}

/// The milliseconds are those of Go's `time.ParseDuration`.
#[test]
fn durations_are_read_as_in_go() {
    for (text, millis) in [
        ("0s", "0"),
        ("-0s", "0"),
        ("1m", "60000"),
        ("1m0s", "60000"),
        ("+1m30s", "90000"),
        ("1h0m0s", "3600000"),
        ("2h45m30.5s", "9930500"),
        (".5m", "30000"),
        ("1.m1ms", "60001"),
        ("30s1m1m", "150000"),
        ("1000000ns", "1"),
        ("2000us", "2"),
        ("1s2000\u{b5}s", "1002"),
        ("2000\u{3bc}s", "2"),
    ] {
        assert_eq!(read("push_pull_interval_ms", text).unwrap(), millis, "{text}");
    }
    assert_eq!(read("push_pull_interval_ms", "3 min 12 s").unwrap(), "192000", "as the logs write it");
}

#[test]
fn an_unclear_value_is_refused_with_its_rule() {
    for (key, rule, texts) in [
        (
            "probe_interval",
            "such as 200ms",
            &["", "s", "5M", "1,5s", "-1s", "nan s", "1d", "1h30", "1hm", "1h-5m", "-1h5m"][..],
        ),
        ("probe_interval", "must have a unit", &["30", "+30", "\u{feff}30\r\n", "1.5", "1e3", "1_000"]),
        ("key_file", "must not be empty", &[""]),
        ("probe_interval", "at least 1 ms", &["0.4ms", "5µs", "1ns"]),
        ("probe_interval", "to 24 h", &["25h", "1e300h", "inf s"]),
        ("map_size", "such as 512KiB", &["64MB", "64M", "1.5MiB", "MiB", "5s"]),
        ("map_size", "to 1073741824", &["2GiB", "17179869184GiB"]),
        ("max_members", "whole number", &["1KiB"]),
    ] {
        for text in texts {
            let error = read(key, text).unwrap_err().to_string();
            assert!(error.starts_with(key) && error.contains(rule), "{error}");
        }
    }
}

#[test]
fn text_stays_as_it_is() {
    for key in ["name", "meta", "label"] {
        assert_eq!(read(key, " 5S ").unwrap(), " 5S ");
    }
}
