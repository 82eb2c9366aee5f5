//! A program that is talked to by its standard input and output.

use std::io::{BufRead, BufReader, Lines, Write};
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use socket2::{Domain, Socket, Type};

/// A chatting program and the lines that it prints.
pub(crate) struct Chatter {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Chatter {
    /// Starts it with these arguments.
    pub(crate) fn start(program: &Path, arguments: &[&str]) -> Self {
        Self::of(Command::new(program).args(arguments))
    }

    /// Starts this command.
    pub(crate) fn of(command: &mut Command) -> Self {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let lines = BufReader::new(child.stdout.take().expect("it talks")).lines();
        Self { child, lines }
    }

    /// The next line that begins so.
    pub(crate) fn hears(&mut self, beginning: &str) -> String {
        let found = self.lines.find(|line| line.as_ref().is_ok_and(|line| line.starts_with(beginning)));
        found.unwrap_or_else(|| panic!("it never printed {beginning}")).expect("it is text")
    }

    /// Types `text`.
    pub(crate) fn says(&mut self, text: &str) {
        let input = self.child.stdin.as_mut().expect("it listens");
        input.write_all(text.as_bytes()).expect("it listens");
    }

    /// Ends it without a word.
    pub(crate) fn dies(mut self) {
        self.child.kill().expect("it runs");
        self.child.wait().expect("it is gone");
    }

    /// Sends it SIGTERM.
    pub(crate) fn gets_sigterm(&self) {
        let told = Command::new("kill").arg(self.child.id().to_string()).status();
        assert!(told.expect("kill is there").success());
    }

    /// Sends it SIGTERM, and waits for its own good end.
    pub(crate) fn obeys_sigterm(mut self) {
        self.gets_sigterm();
        assert!(self.child.wait().expect("it ends").success());
    }

    /// Ends its input, and waits for its own good end.
    pub(crate) fn ends(mut self) {
        drop(self.child.stdin.take());
        assert!(self.child.wait().expect("it ends").success());
    }
}

/// A loopback address of its own, for examples that call `connect`.
pub(crate) struct WorkerHost(String);

impl WorkerHost {
    /// Its ports differ from those of a developer's own workers.
    pub(crate) fn new() -> Self {
        static HOSTS: AtomicU8 = AtomicU8::new(1);
        let [.., high, low] = std::process::id().to_be_bytes();
        Self(format!("127.{}.{low}.{}:17946", high | 0x80, HOSTS.fetch_add(1, Relaxed)))
    }

    /// The address and the seed port.
    pub(crate) fn seed_port(&self) -> &str {
        &self.0
    }

    /// The worker's name begins with `name` and a hyphen.
    pub(crate) fn command(&self, program: &Path, name: &str) -> Command {
        let mut command = Command::new(program);
        command.env("GOSSIP_BIND", &self.0).env("GOSSIP_NAME", name).env_remove("GOSSIP_MAP_FILE");
        command
    }
}

/// A free port on loopback, and a TCP socket that holds it without listening. The kernel then doesn't choose the port
/// for another TCP socket, but a node can bind it with `SO_REUSEADDR` (socket(7)).
fn reserved_port() -> (String, Socket) {
    loop {
        let holder = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
        holder.set_reuse_address(true).expect("the option exists");
        holder.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).expect("loopback is there");
        let addr = holder.local_addr().expect("it is bound").as_socket().expect("an IP address");
        if UdpSocket::bind(addr).is_ok() {
            return (addr.port().to_string(), holder);
        }
    }
}

/// Runs two copies of `examples/c/rejoin.c` or `examples/cpp/rejoin.cpp`, and restarts one.
pub(crate) fn check_rejoin_example(program: &Path) {
    let ((port_of_ada, _for_ada), (port_of_ben, _for_ben)) = (reserved_port(), reserved_port());
    let seeds = format!("127.0.0.1:{port_of_ada},127.0.0.1:{port_of_ben}");

    let mut ben = Chatter::start(program, &["ben", &port_of_ben, &seeds]);
    ben.hears("! isolated");
    let mut ada = Chatter::start(program, &["ada", &port_of_ada, &seeds]);
    ben.hears("+ ada");
    ben.hears("* healed: 0 are back, 0 are missing");
    ada.hears("+ ben");
    ada.dies();
    ben.hears("- ada dead");
    ben.hears("conclusion: ");
    ben.hears("not_listening: ");
    let ada = Chatter::start(program, &["ada", &port_of_ada, &seeds]);
    ben.hears("+ ada");
    ben.hears("* healed: 1 are back, 0 are missing");
    ada.ends();
    ben.hears("- ada left");
    ben.ends();
}

/// Runs two copies of `examples/c/map.c`.
pub(crate) fn the_registry_works(program: &Path) {
    let mut ada = Chatter::start(program, &["ada", "http://ada"]);
    let seed = ada.hears("seed: ").split_off("seed: ".len());
    ada.hears("web: ada=http://ada");
    let mut bob = Chatter::start(program, &["bob", "http://bob", &seed]);
    ada.hears("web: ada=http://ada bob=http://bob");
    bob.hears("web: ada=http://ada bob=http://bob");
    ada.ends();
    bob.hears("web: bob=http://bob");
    bob.ends();
}

impl Drop for Chatter {
    fn drop(&mut self) {
        let _ = self.child.kill();
    }
}
