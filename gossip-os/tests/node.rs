//! Rust programs that fork: the C library's are in `tests/c/forks.c`.
#![cfg(target_os = "linux")]

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::sync::Mutex;
use std::time::Duration;

use gossip_core::{Config, Gossip, PoolConfig};
use gossip_os::PerProcess;

const PATIENCE: Duration = Duration::from_secs(20);

fn open() -> Gossip {
    let config = Config {
        name: "node".into(),
        bind_addr: vec![[127, 0, 0, 1].into()],
        bind_port: 0,
        ..Config::default()
    };
    Gossip::new(config).expect("the port is free")
}

/// What each open descriptor of this process is.
fn descriptors() -> Vec<String> {
    let folder = fs::read_dir("/proc/self/fd").expect("this is Linux");
    folder
        .flatten()
        .filter_map(|entry| Some(fs::read_link(entry.path()).ok()?.display().to_string()))
        .collect()
}

/// Runs `child` in a forked child; whether it says yes.
fn forked(child: impl FnOnce() -> bool) -> bool {
    // SAFETY: the child calls what a process may that has had threads, and ends without going back.
    unsafe {
        match libc::fork() {
            0 => libc::_exit(i32::from(!child())),
            pid => {
                let mut status = -1;
                libc::waitpid(pid, &raw mut status, 0) == pid && status == 0
            }
        }
    }
}

static SHARED: PerProcess<Mutex<u32>> = PerProcess::new(Mutex::default);

#[test]
fn a_child_has_a_fresh_value_whatever_the_parent_does_with_its_own() {
    let mut held = SHARED.get().lock().expect("no thread has panicked");
    *held = 7;

    let child = forked(|| {
        let value = SHARED.get().try_lock().map(|value| *value);
        value.is_ok_and(|value| value == 0) && std::ptr::eq(SHARED.get(), SHARED.get())
    });

    assert!(child, "the child has the parent's value, or none");
    drop(held);
    assert_eq!(*SHARED.get().lock().expect("no thread has panicked"), 7);
}

#[test]
fn a_child_holds_nothing_of_a_node_and_can_drop_it() {
    let before = descriptors().len();
    let gossip = open();
    let pool = gossip.register_pool(PoolConfig::local(1), None).expect("its id is free");
    let listener = gossip.listen_tcp().expect("there is none");
    gossip.start().expect("it starts");
    let mut client = TcpStream::connect(gossip.local_addr()).expect("the port accepts");
    client.write_all(b"GET /").expect("it is open");
    let (accepted, _) = listener.accept(Some(PATIENCE)).expect("a connection comes");
    let parent = descriptors().len();
    assert!(parent > before + 2, "{parent} descriptors");

    let mut handles = Some((gossip, pool, listener));
    let child = forked(|| {
        let mine = descriptors().len() == before + 2;
        // Its numbers are used again, and dropping the handles leaves them alone.
        let files: Vec<_> = (0..20).map(|_| fs::File::open("/dev/null").expect("it can be opened")).collect();
        drop(handles.take());
        mine && files.iter().all(|file| file.metadata().is_ok())
    });

    assert!(child, "the child has other descriptors than its program");
    assert_eq!(descriptors().len(), parent);
    drop((client, accepted));
    let (gossip, ..) = handles.expect("only the child dropped them");
    gossip.shutdown(PATIENCE).expect("it ends");
}
