//! An encrypted pool of current nodes, nodes of the given release and a Go node. `run.sh` builds it.

use current::{Release, eventually, memberlist_or_skip};

const KEY: [u8; 32] = [7; 32];

macro_rules! start {
    ($release:ident, $name:expr, $addr:expr $(, $map_size:expr)?) => {{
        let mut config = $release::bare();
        config.keyring = $release::keyring(&[&KEY]);
        $(config.map_size = $map_size;)?
        $release::Ours::start_at($name, $addr, config)
    }};
}

/// Sends each kind of message in both directions.
macro_rules! talk {
    ($phase:literal, $one:ident, $other:ident) => {
        talk!($phase, $one => $other);
        talk!($phase, $other => $one);
    };
    ($phase:literal, $from:ident => $to:ident) => {
        let (to, text) = ($to.name(), |kind| format!("{} {kind} {} {}", $phase, $from.name(), $to.name()));
        $from.wait_member(&to);
        $to.wait_member(&$from.name());
        $from.send(&to, &text("datagram"));
        $from.send_reliable(&to, &text("stream"));
        $from.broadcast(&text("broadcast"));
        $from.set_meta(&text("meta"));
        $to.wait_message(&text("datagram"));
        $to.wait_message(&text("stream"));
        // A Go node sends its broadcasts to only some of the members.
        if $from.name() != "go" {
            $to.wait_message(&text("broadcast"));
        }
        $to.wait_meta(&$from.name(), &text("meta"));
    };
}

fn main() {
    let any = ([127, 0, 0, 1], 0).into();
    let (old, one, two) = (
        start!(former, "old", any),
        start!(current, "one", any, 1 << 20),
        start!(current, "two", any, 1 << 20),
    );
    one.join(old.addr());
    two.join(old.addr());
    talk!("relayed", old, one);
    assert!(old.pool().stats().unwrap().machine.relay_received > 0);

    for value in [vec![1; 10], vec![2; 100_000]] {
        one.pool().put("key", &value, Default::default()).unwrap();
        eventually("the entry arrives", || {
            two.pool().get("key").unwrap().is_some_and(|entry| entry.value() == value)
        });
    }
    assert_eq!(old.pool().stats().unwrap().machine.messages_received, 3, "it gets no message of the map");
    assert_eq!(old.all_refused(), []);

    // A rollback: another process has the same name, address and incarnation.
    one.wait_member("two");
    let addr = two.addr();
    two.crash();
    let two = start!(former, "two", addr);
    two.join(one.addr());
    eventually("the new process raises its incarnation", || one.member("two").incarnation > 1);
    talk!("rolled back", one, two);

    let go = memberlist_or_skip(Release::V0_7).expect("Go is installed").peer("go").key(&KEY).start();
    go.join(one.addr());
    talk!("plain", go, one);
    talk!("plain", go, old);
    talk!("plain", one, old);
    println!("current, former and Go nodes share an encrypted pool");
}
