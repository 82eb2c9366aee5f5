//! Uses every feature of `examples/c/daemon.c`, as its clients and its operator would.

#![allow(clippy::disallowed_methods, reason = "tests read the clock")]

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpStream, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{fs, thread};

use gossip_testing::{eventually, uninterrupted};

use crate::support::chatter::WorkerHost;
use crate::support::{root, run};

const DEADLINE: Duration = Duration::from_secs(30);

/// A copy of the example that gives a client an hour for its request instead of 5 s, so that no pause of the test
/// can use up that time.
pub(crate) fn patient_source() -> &'static Path {
    static SOURCE: OnceLock<PathBuf> = OnceLock::new();
    SOURCE.get_or_init(|| {
        let example = fs::read_to_string(root().join("examples/c/daemon.c")).expect("the example is there");
        let patient = example.replace("CLIENT_SECONDS = 5,", "CLIENT_SECONDS = 3600,");
        assert!(patient != example, "the example no longer sets CLIENT_SECONDS to 5");
        // Each test program has its own copy, because they run at the same time.
        let name = concat!(env!("CARGO_CRATE_NAME"), "_patient_daemon.c");
        let source = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        fs::write(&source, patient).expect("the folder takes a file");
        source
    })
}

/// The compiled example, and the variables of its sanitizer.
pub(crate) struct Program<'a> {
    pub(crate) path: &'a Path,
    pub(crate) variables: &'a [(&'a str, &'a str)],
}

struct Daemon {
    child: Child,
    log: Receiver<String>,
}

impl Program<'_> {
    fn start(&self, host: &WorkerHost, drain_seconds: &str, variables: &[(&str, &str)]) -> Daemon {
        let mut command = host.command(self.path, "daemon");
        command.arg(drain_seconds).envs(self.variables.iter().chain(variables).copied());
        let mut child = command.stderr(Stdio::piped()).spawn().expect("it starts");
        let (lines, log) = channel();
        let stderr = BufReader::new(child.stderr.take().expect("it logs"));
        thread::spawn(move || stderr.lines().map_while(Result::ok).try_for_each(|line| lines.send(line)));
        Daemon { child, log }
    }

    /// Two copies serve, and one of them stops while it has a client. It needs the [`patient_source`].
    pub(crate) fn serves_and_stops_in_order(&self) {
        let host = WorkerHost::new();
        let first = self.start(&host, "3", &[]);
        let addr = &first.logs("up: ");
        eventually("it is ready", || http(addr, "/readyz").0 == 200);
        let second = self.start(&host, "0", &[]);
        let other = &second.logs("up: ");
        assert_eq!(&first.logs("up: "), other);
        eventually("the second is ready", || http(other, "/readyz").0 == 200);

        let items: Vec<_> = (0..20).map(|number| format!("tea{number}")).collect();
        let script = gossip_core::connect("shop", &[("bind_port", "0"), ("seeds", addr)], DEADLINE).unwrap();
        for item in &items {
            script.put(item, b"3.50", Default::default()).unwrap();
        }
        script.disconnect(DEADLINE).unwrap();
        let has_prices =
            |addr| items.iter().all(|item| ask(addr, &format!("price {item}\n")) == "200 3.50\n");
        eventually("both have the prices", || has_prices(addr) && has_prices(other));

        let silent = connect(addr);
        let slow: Vec<_> = (0..50).map(|_| send(addr, "GET /price/")).collect();
        assert_eq!(http(addr, "/price/tea0"), (200, "3.50".to_owned()));
        assert_eq!(ask(addr, "price coffee\n"), "404 \n");
        assert_eq!(ask(addr, "nonsense\n"), "400 \n");
        assert_eq!(datagram(addr, &["nonsense", "view tea0", "price tea0\n"]), "200 3.50\n");
        let metrics = http(addr, "/metrics").1;
        for worker in [addr, other] {
            let label = format!("worker=\"{}\"", worker.rsplit_once(':').expect("it has a port").1);
            for series in [
                format!("{{pool=\"1\",{label}"),
                format!("{{pool=\"2\",{label}"),
                format!("{{{label},listener="),
            ] {
                assert!(metrics.contains(&series), "{series} is not in {metrics}");
            }
        }
        // They still wait, so the requests above weren't served after their deadline.
        for mut client in slow {
            client.write_all(b"tea0 HTTP/1.1\r\nHost: shop\r\n\r\n").expect("it reads");
            assert!(response(client).ends_with("3.50"));
        }
        drop(silent);

        // The second pool leads both copies to one owner.
        let view = |addr, item: &str| http(addr, &format!("/view/{item}")).1.parse::<u32>().expect("a count");
        eventually("both count together", || {
            items.iter().all(|item| view(addr, item) + 1 == view(other, item))
        });

        first.gets_sigterm();
        eventually("the probe fails", || http(addr, "/readyz").0 == 503);
        // The test keeps the last client that the daemon has accepted.
        let mut running = None;
        eventually("the listener is closed", || {
            let client = send(addr, "view ");
            let is_open = ask(addr, "price tea0\n") == "200 3.50\n";
            if is_open {
                running = Some(client);
            }
            !is_open
        });
        let mut running = running.expect("it serves after the probe has failed");
        running.write_all(b"tea0\n").expect("it reads");
        let reply = response(running);
        assert!(reply.starts_with("200 "), "{reply:?}");
        first.ends_with(0);
        while &second.logs("down: ") != addr {}
        assert_eq!(ask(other, "price tea0\n"), "200 3.50\n");
        second.gets_sigterm();
        second.ends_with(0);
    }

    /// A client that never finishes its request doesn't keep the daemon from stopping.
    pub(crate) fn stops_beside_a_stalled_client(&self) {
        let daemon = self.start(&WorkerHost::new(), "0", &[]);
        let addr = &daemon.logs("up: ");
        let stalled = send(addr, "price ");
        eventually("it is ready", || http(addr, "/readyz").0 == 200);

        daemon.gets_sigterm();

        daemon.ends_with(0);
        assert_eq!(response(stalled), "");
    }

    /// The probe must not wait until the time of the stalled clients is over. It needs the [`patient_source`],
    /// with which such a probe gets no response.
    pub(crate) fn answers_beside_many_stalled_clients(&self) {
        let daemon = self.start(&WorkerHost::new(), "0", &[]);
        let addr = &daemon.logs("up: ");
        eventually("it is ready", || http(addr, "/readyz").0 == 200);
        let stalled: Vec<_> = (0..300).map(|_| send(addr, "GET /price/")).collect();

        assert_eq!(http(addr, "/readyz").0, 200);

        drop(stalled);
        daemon.gets_sigterm();
        daemon.ends_with(0);
    }

    /// It waits for a second host, which never starts.
    pub(crate) fn stops_before_it_is_ready(&self) {
        let (host, absent) = (WorkerHost::new(), WorkerHost::new());
        let seeds = format!("{},{}", host.seed_port(), absent.seed_port());
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("daemon-{}", host.seed_port()));
        fs::create_dir_all(&folder).expect("the folder can be made");
        let file = folder.join("shop.map");
        let file = file.to_str().expect("the path is text");
        let variables = [("GOSSIP_SEEDS", &*seeds), ("GOSSIP_MIN_HOSTS", "2"), ("GOSSIP_MAP_FILE", file)];
        // No load balancer uses it yet, so it doesn't wait for this hour.
        let daemon = self.start(&host, "3600", &variables);
        let addr = &daemon.logs("up: ");

        let (status, why) = http(addr, "/readyz");
        assert!(status == 503 && !why.is_empty(), "{status} {why}");
        assert!(ask(addr, "price tea\n").starts_with("503 "));
        assert!(http(addr, "/metrics").1.contains("gossip_pool_ready"));
        daemon.gets_sigterm();
        daemon.ends_with(0);
        fs::remove_dir_all(folder).expect("the folder can be removed");
    }

    /// A misspelt variable is a warning in its log, and a wrong value an error.
    pub(crate) fn reports_mistakes(&self) {
        let warned = self.start(&WorkerHost::new(), "0", &[("GOSSIP_SEDS", "web1")]);
        while !warned.logs("warn: ").contains("GOSSIP_SEDS") {}
        warned.gets_sigterm();
        warned.ends_with(0);

        let failed = self.start(&WorkerHost::new(), "0", &[("GOSSIP_MIN_HOSTS", "many")]);
        assert!(failed.logs("").contains("GOSSIP_MIN_HOSTS"));
        failed.ends_with(1);
    }
}

impl Daemon {
    /// The rest of the next line that has this beginning.
    fn logs(&self, beginning: &str) -> String {
        let end = Instant::now() + DEADLINE;
        loop {
            let line = self.log.recv_timeout(end.saturating_duration_since(Instant::now()));
            let line = line.unwrap_or_else(|_| panic!("it never logged {beginning:?}"));
            eprintln!("{line}");
            if let Some(rest) = line.strip_prefix(beginning) {
                return rest.to_owned();
            }
        }
    }

    fn gets_sigterm(&self) {
        run(Command::new("kill").arg(self.child.id().to_string()));
    }

    fn ends_with(mut self, code: i32) {
        eventually("it has ended", || self.child.try_wait().expect("it is a child").is_some());
        let log: Vec<_> = self.log.iter().collect();
        assert_eq!(self.child.wait().expect("it has ended").code(), Some(code), "{log:#?}");
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.child.kill();
    }
}

fn connect(addr: &str) -> TcpStream {
    let client = TcpStream::connect(addr).expect("the port accepts");
    client.set_read_timeout(Some(DEADLINE)).expect("it is a socket");
    client
}

fn send(addr: &str, text: &str) -> TcpStream {
    let mut client = connect(addr);
    client.write_all(text.as_bytes()).expect("the socket has room");
    client
}

/// Empty if the daemon has reset the connection.
fn response(mut client: TcpStream) -> String {
    let mut text = String::new();
    let _ = client.read_to_string(&mut text);
    text
}

fn ask(addr: &str, request: &str) -> String {
    response(send(addr, request))
}

/// The status and the body.
fn http(addr: &str, path: &str) -> (u16, String) {
    let response = ask(addr, &format!("GET {path} HTTP/1.1\r\nHost: shop\r\n\r\n"));
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_else(|| panic!("{path}: {response:?}"));
    assert!(head.contains(&format!("Content-Length: {}\r\n", body.len())), "{head}");
    (head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status"), body.to_owned())
}

/// The first reply to these datagrams.
fn datagram(addr: &str, requests: &[&str]) -> String {
    let (socket, mut reply) = (UdpSocket::bind("127.0.0.1:0").expect("there is a port"), [0; 100]);
    socket.connect(addr).and_then(|()| socket.set_read_timeout(Some(DEADLINE))).expect("it is a socket");
    for request in requests {
        socket.send(request.as_bytes()).expect("it is sent");
    }
    let len = uninterrupted(|| socket.recv(&mut reply)).expect("it is answered");
    String::from_utf8_lossy(&reply[..len]).into_owned()
}
