//! The defaults, variables and arguments of `connect`. Nothing here opens a port.

use gossip_core::internal::runtime::worker::connect::ConnectSettings;
use gossip_core::{CONFIG_KEYS, POOL_KEYS, config_keys};

const KEY: &str = "MDEyMzQ1Njc4OWFiY2RlZg==";

type Pairs<'a> = &'a [(&'a str, &'a str)];

fn read(arguments: Pairs<'_>, variables: Pairs<'_>) -> Result<ConnectSettings, String> {
    let variables = variables.iter().map(|(name, value)| (name.into(), value.into()));
    ConnectSettings::read("shop", arguments, variables).map_err(|error| error.to_string())
}

#[track_caller]
fn assert_gives(arguments: Pairs<'_>, variables: Pairs<'_>, expected: Pairs<'_>) {
    let settings = read(arguments, variables).unwrap();
    for (key, value) in expected {
        let of_pool = |_| config_keys::get(POOL_KEYS, &settings.pool, key);
        assert_eq!(
            config_keys::get(CONFIG_KEYS, &settings.node, key).or_else(of_pool).unwrap(),
            *value,
            "{variables:?}"
        );
    }
}

#[test]
fn without_seeds_on_the_network_a_worker_stays_on_loopback() {
    let defaults = [
        ("bind_addr", "127.0.0.1"),
        ("worker_ports", "7947-7999"),
        ("label", "shop"),
        ("map_size", "67108864"),
    ];
    for seeds in ["", " ", "LocalHost", "127.0.0.1:7946,"] {
        assert_gives(&[], &[("GOSSIP_SEEDS", seeds), ("GOSSIP_BIND", "")], &defaults);
    }
    assert_gives(&[("seeds", "[::1]")], &[], &[("bind_addr", "::1")]);
}

#[test]
fn seeds_on_the_network_need_a_key_or_a_waiver() {
    let seeds = [("seeds", "localhost,web.invalid")];
    for no_key in [
        ("GOSSIP_KEY", ""),
        ("GOSSIP_KEYS", KEY),
        ("GOSSIP_KEY_FILE", " "),
        ("GOSSIP_ALLOW_UNENCRYPTED", "0"),
    ] {
        let error = read(&seeds, &[no_key]).unwrap_err();
        assert!(error.contains("\"web.invalid\"") && error.contains("GOSSIP_KEY,"), "{error}");
    }
    for key in [("GOSSIP_KEY", KEY), ("GOSSIP_KEY_FILE", "keys"), ("GOSSIP_ALLOW_UNENCRYPTED", "Yes\r")] {
        assert_gives(&seeds, &[key], &[("bind_addr", "0.0.0.0,::")]);
    }
}

#[test]
fn an_address_on_the_network_is_refused_without_a_key_or_seeds() {
    assert!(read(&[], &[("GOSSIP_BIND", "0.0.0.0:8946")]).unwrap_err().starts_with("keys is not set"));
    assert!(read(&[], &[("GOSSIP_ADVERTISE", "192.0.2.1")]).unwrap_err().contains("also set seeds"));
}

#[test]
fn variables_are_read_as_people_type_them() {
    for ports in ["8000-8009", "\u{feff} 8000 - 8009\r\n", "8000:8009", "8000\u{2013}8009"] {
        assert_gives(&[], &[("GOSSIP_WORKER_PORTS", ports)], &[("worker_ports", "8000-8009")]);
    }
    for (bind, addr, ports) in [
        (":8946", "127.0.0.1", "8947-8999"),
        ("::1", "::1", "7947-7999"),
        ("[::1]:8946\r", "::1", "8947-8999"),
        ("127.0.0.2:65530, [::1]", "127.0.0.2,::1", "65531-65535"),
        ("[127.0.0.2,::1]:0", "127.0.0.2,::1", "0"),
    ] {
        assert_gives(&[], &[("GOSSIP_BIND", bind)], &[("bind_addr", addr), ("worker_ports", ports)]);
    }
    let variables = [
        ("GOSSIP_SEEDS", "a\r\nb\r\n"),
        ("GOSSIP_KEY", KEY),
        ("GOSSIP_MIN_HOSTS", "2 "),
        ("GOSSIP_MAP_FILE", "m\r"),
    ];
    assert_gives(&[], &variables, &[("seeds", "a,b"), ("min_hosts", "2"), ("map_file", "m")]);
}

#[test]
fn arguments_override_variables() {
    let variables =
        [("GOSSIP_BIND", "127.0.0.2:1"), ("GOSSIP_KEY_FILE", "keys"), ("GOSSIP_WORKER_PORTS", "wrong")];
    let arguments = [("bind_port", "2"), ("keys", KEY), ("worker_ports", "3")];

    assert_gives(
        &arguments,
        &variables,
        &[("bind_addr", "127.0.0.2"), ("bind_port", "2"), ("key_file", "(none)")],
    );
}

#[test]
fn an_invalid_variable_is_named_without_a_key() {
    for (name, value) in [
        ("GOSSIP_WORKER_PORTS", "7999-7947"),
        ("GOSSIP_WORKER_PORTS", "0-10"),
        ("GOSSIP_MIN_HOSTS", "two"),
        ("GOSSIP_LOG_LEVEL", "loud"),
        ("GOSSIP_BIND", "127.0.0.1:1,127.0.0.2:2"),
        ("GOSSIP_KEY", &format!(",{KEY}")),
        ("GOSSIP_KEY", &KEY[..20]),
    ] {
        let error = read(&[], &[(name, value)]).unwrap_err();
        assert!(error.contains(&format!("(from {name})")) && !error.contains(&KEY[..8]), "{error}");
    }
    assert!(
        read(&[], &[("GOSSIP_KEY", KEY), ("GOSSIP_KEY_FILE", "keys")]).unwrap_err().contains("unset one")
    );
    assert!(read(&[("advertise_port", "1")], &[]).unwrap_err().starts_with("advertise_port is 1, must be 0"));
}

#[test]
fn a_misspelt_variable_gets_a_warning_without_its_value() {
    for (name, meant) in [
        ("GOSSIP_SEED", "GOSSIP_SEEDS"),
        ("GOSIP_SEEDS", "GOSSIP_SEEDS"),
        ("gossip_key", "GOSSIP_KEY"),
        ("\u{feff}GOSSIP_KEY", "GOSSIP_KEY"),
        ("GOSSIP_ENCRYPTION_KEY", "GOSSIP_KEY"),
        ("GOSSIP_MAPFILE", "GOSSIP_MAP_FILE"),
        ("GOSSIP_LOGLEVEL", "GOSSIP_LOG_LEVEL"),
        ("GOSSIP_BIND_PORT", "GOSSIP_BIND"),
        ("GOSSIP_PORT", "GOSSIP_BIND"),
        ("GOSSIP_MAP_SIZE", "map_size"),
    ] {
        let lines = read(&[], &[(name, "secret")]).unwrap().warnings.about_variables();
        let (_, advice) = lines[0].split_once("is ignored; ").unwrap();
        assert!(advice.contains(meant) && !lines[0].contains("secret"), "{lines:?}");
    }
}

#[test]
fn the_variables_of_kubernetes_the_agent_and_the_program_get_none() {
    let variables = [
        ("GOSSIP_PORT", "tcp://192.0.2.1:7946"),
        ("GOSSIP_PORT_7946_UDP_PORT", "7946"),
        ("GOSSIP_SEEDS_SERVICE_HOST", "192.0.2.1"),
        ("GOSSIP_SERVICE_PORT_HTTP", "80"),
        ("GOSSIP_TOKEN_FILE", "token"),
        ("GOSSIP_READY_TIMEOUT", "5"),
        ("GOSSIP_SEED", "7"),
        ("GOSSIP_HOME", "/opt"),
        ("GOSSIP_NOTIFICATIONDISPATCHER_SERVICE_HOST", "192.0.2.1"),
    ];

    assert_eq!(read(&[], &variables).unwrap().warnings.about_variables(), [""; 0]);
}

const KEYS: [&str; 3] =
    [KEY, "q7+Zk1/Tn0pXw9LmB4sYc2Hd8RfVg6Ju", "hT3mQ9xLw2+Vb7Kc0ZrN5yPd/8GfJ1sAe4UoX6iCtRk="];

#[test]
fn a_key_in_the_name_of_a_variable_is_not_printed() {
    let starts = [
        "GOSSIP_KEY: ",
        "GOSSIP_KEY ",
        "GOSSIP_KEY",
        "GOSSIP_KEY_",
        "GOSSIP_KEY-",
        "  - GOSSIP_KEY: \"",
        "export GOSSIP_KEY ",
    ];
    for start in starts {
        for key in KEYS
            .map(str::to_owned)
            .into_iter()
            .chain([KEYS[1..].join(","), KEYS[2].replace('+', "-").replace('/', "_")])
        {
            let name = format!("{start}{}", key.trim_end_matches('='));

            let lines = read(&[], &[(&name, "")]).unwrap().warnings.about_variables();

            assert_eq!(
                lines,
                ["the variable GOSSIP_KEY is ignored; remove the value from its name, and write NAME=VALUE"]
            );
        }
    }
}

#[test]
fn a_key_in_the_value_of_another_variable_is_not_printed() {
    for key in KEYS {
        for name in ["GOSSIP_SEEDS", "GOSSIP_MIN_HOSTS", "GOSSIP_BIND", "GOSSIP_ALLOW_UNENCRYPTED"] {
            let error = read(&[], &[(name, &format!("2 GOSSIP_KEY={key}"))]).unwrap_err();

            assert!(!error.contains(&key[12..20]), "{error}");
        }
    }
}

#[test]
fn a_path_in_a_variable_has_neither_a_comment_nor_quotes() {
    for (variable, key) in [("GOSSIP_MAP_FILE", "map_file"), ("GOSSIP_KEY_FILE", "key_file")] {
        let flaws = [("/a  # why", "comment"), ("/a\t#why", "comment"), (" # unset", "comment")];
        for (path, flaw) in flaws.into_iter().chain([("\"/a b\"", "quotes"), ("'/a'\r", "quotes")]) {
            let error = read(&[], &[(variable, path)]).unwrap_err();
            assert!(error.contains(variable) && error.contains(flaw), "{error}");
            assert_gives(&[(key, "/b #1")], &[(variable, path)], &[(key, "/b #1")]);
        }
        assert_gives(&[], &[(variable, "/Ada's files/C#/a")], &[(key, "/Ada's files/C#/a")]);
    }
}

#[test]
fn other_settings_override_the_preset_wherever_it_stands() {
    let expected = [("probe_interval_ms", "5000"), ("tcp_timeout_ms", "7000"), ("map_size", "67108864")];
    assert_gives(&[("preset", " WAN\n"), ("tcp_timeout", "7s")], &[], &expected);
    assert_gives(&[("tcp_timeout", "7s"), ("preset", "wan")], &[], &expected);

    assert!(read(&[("preset", "fast")], &[]).unwrap_err().contains("lan, wan or local"));
}

#[test]
fn the_log_level_is_a_setting_of_the_node() {
    assert_gives(&[("log_level", "Warning ")], &[], &[("log_level", "warn")]);
    assert_gives(&[("log_level", "")], &[], &[("log_level", "")]);

    assert!(read(&[("log_level", "loud")], &[]).unwrap_err().contains("must be off, error"));
}

#[test]
fn the_log_level_can_come_from_a_variable() {
    assert_gives(&[], &[("GOSSIP_LOG_LEVEL", "DEBUG\r")], &[("log_level", "debug")]);
    assert_gives(&[], &[("GOSSIP_LOG_LEVEL", " ")], &[("log_level", "")]);
    assert_gives(&[("log_level", "error")], &[("GOSSIP_LOG_LEVEL", "debug")], &[("log_level", "error")]);
}
