//! The Rust node of `make demo`: two pools, a muxed service, an HTTP service and a
//! datagram service on one port, controlled by commands on standard input.
//!
//! `demo_node NAME`; prints one line of JSON for each event.

use std::error::Error;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use gossip_core::{
    Config, DEFAULT_SERVE_LIMIT, Delegate, Event, Events, Gossip, Listener, Member, Packets, Pool,
    PoolConfig, PoolId, Subjects, UserMessage, dial,
};
// The manifest of the examples says why they depend on it.
use gossip_testing as _;
use serde_json::{Value, json};

/// The two bytes that a dialer of the muxed service sends first.
const ECHO: u16 = 0x0101;
const POOLS: [u8; 2] = [1, 2];
const TOPIC: &str = "whoami";
const PATIENCE: Duration = Duration::from_secs(5);

/// Prints an event to standard output.
fn say(event: Value) {
    let mut out = io::stdout().lock();
    // The output is closed: the program ends with its input.
    let _ = writeln!(out, "{event}").and_then(|()| out.flush());
}

/// Reports what happens in one pool.
struct Reporter {
    pool: u8,
}

impl Delegate for Reporter {
    fn notify_join(&self, member: &Member) {
        say(json!({ "event": "join", "pool": self.pool, "member": member.name().to_string() }));
    }

    fn notify_leave(&self, member: &Member) {
        let (name, state) = (member.name().to_string(), member.state.to_string());
        say(json!({ "event": "leave", "pool": self.pool, "member": name, "state": state }));
    }

    fn notify_msg(&self, message: &UserMessage) {
        let text = String::from_utf8_lossy(&message.bytes);
        say(json!({ "event": "message", "pool": self.pool, "text": text }));
    }
}

fn pool_config(id: u8) -> PoolConfig {
    PoolConfig { meta: "lang=Rust".into(), ..PoolConfig::lan(id) }
}

/// Answers one line on each connection to the muxed service.
fn serve_echo(listener: &Listener, name: &str) {
    while let Ok((stream, _)) = listener.accept(None) {
        let answer = |mut stream: TcpStream| -> io::Result<()> {
            let mut line = String::new();
            BufReader::new(&stream).read_line(&mut line)?;
            writeln!(stream, "{name} echoes: {}", line.trim_end())
        };
        if let Err(error) = answer(stream) {
            eprintln!("echo: {error}");
        }
    }
}

/// Answers every HTTP request on the native listener with the same page.
fn serve_http(listener: &Listener, name: &str) {
    while let Ok((stream, _)) = listener.accept(None) {
        let answer = |mut stream: TcpStream| -> io::Result<()> {
            let mut request = BufReader::new(&stream).lines();
            while request.next().transpose()?.is_some_and(|line| !line.is_empty()) {}
            let body = format!("hello from {name} (Rust)\n");
            let length = body.len();
            write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}")
        };
        if let Err(error) = answer(stream) {
            eprintln!("http: {error}");
        }
    }
}

/// Answers datagrams, and reports the answers to this node's datagrams.
fn serve_datagrams(packets: &Packets, name: &str) {
    while let Ok(packet) = packets.recv(None) {
        let text = String::from_utf8_lossy(&packet.bytes).into_owned();
        if text.contains(" got: ") {
            say(json!({ "event": "datagram", "from": packet.from.to_string(), "reply": text }));
        } else if let Err(error) = packets.send_to(format!("{name} got: {text}").as_bytes(), packet.from) {
            eprintln!("datagram: {error}");
        }
    }
}

/// Answers the requests for the topic until the queue is closed.
fn serve_topic(requests: &Events, name: &str) {
    while let Ok(event) = requests.take_one(None) {
        if let Event::Requested { responder, .. } = event
            && let Err(error) = responder.reply(format!("{name} (Rust)").into_bytes())
        {
            eprintln!("{TOPIC}: {error}");
        }
    }
}

/// Reports the events of all subscriptions until their queue is closed.
fn tell_publications(publications: &Events) {
    while let Ok(event) = publications.take_one(None) {
        match event {
            Event::Published { publication, .. } => say(json!({
                "event": "publication",
                "subject": publication.subject(),
                "text": String::from_utf8_lossy(publication.data()),
                "sender": publication.sender().to_string(),
            })),
            Event::PublicationsLost { .. } => say(json!({ "event": "publications_lost" })),
            _ => {}
        }
    }
}

fn first_pool(node: &Gossip) -> Result<Pool, Box<dyn Error>> {
    Ok(node.pool(PoolId(POOLS[0])).ok_or("no such pool")?)
}

/// Calls the topic, without naming a member.
fn call(pool: &Pool, key: &str) -> Result<(), Box<dyn Error>> {
    let end = pool.call_service(TOPIC, Some(key.as_bytes()), key.to_owned(), PATIENCE)?;
    let member = end.chosen.as_ref().map(|chosen| chosen.member.name().to_string());
    let reply = end.into_result()?;
    say(json!({ "event": "call", "member": member, "reply": String::from_utf8_lossy(&reply) }));
    Ok(())
}

fn tell_servers(pool: &Pool) {
    let names: Vec<_> = pool.servers(TOPIC).iter().map(|member| member.name().to_string()).collect();
    say(json!({ "event": "servers", "names": names }));
}

fn ask_echo(addr: &str, text: &str) -> Result<String, Box<dyn Error>> {
    let mut stream = dial(addr, Some(ECHO), PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    writeln!(stream, "{text}")?;
    let mut reply = String::new();
    BufReader::new(stream).read_line(&mut reply)?;
    Ok(reply.trim_end().to_owned())
}

fn ask_http(addr: &str) -> Result<String, Box<dyn Error>> {
    let mut stream = dial(addr, None, PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    write!(stream, "GET / HTTP/1.1\r\nHost: {addr}\r\nConnection: close\r\n\r\n")?;
    let lines: Vec<_> = BufReader::new(stream).lines().collect::<Result<_, _>>()?;
    let body = lines.iter().skip_while(|line| !line.is_empty()).nth(1);
    Ok(body.cloned().unwrap_or_default())
}

fn tell_members(node: &Gossip) {
    for pool in node.pools() {
        let view = pool.members();
        let members = view.members().iter().map(|member| {
            json!({
                "name": member.name().to_string(),
                "addr": member.addr().to_string(),
                "state": member.state.to_string(),
                "meta": String::from_utf8_lossy(member.meta()),
            })
        });
        let members: Vec<_> = members.collect();
        say(json!({ "event": "members", "pool": pool.id().0, "members": members }));
    }
}

fn obey(
    node: &Gossip,
    packets: &Packets,
    publications: &Arc<Events>,
    line: &str,
) -> Result<(), Box<dyn Error>> {
    let words: Vec<_> = line.splitn(3, ' ').collect();
    match words[..] {
        ["join", addr] => {
            for pool in node.pools() {
                pool.join(&[addr], PATIENCE)?;
            }
        }
        ["members"] => tell_members(node),
        ["broadcast", pool, text] => {
            let pool = node.pool(PoolId(pool.parse()?)).ok_or("no such pool")?;
            pool.broadcast(text.as_bytes(), PATIENCE)?;
        }
        ["mux", addr, text] => say(json!({ "event": "mux", "reply": ask_echo(addr, text)? })),
        ["http", addr] => say(json!({ "event": "http", "reply": ask_http(addr)? })),
        ["datagram", addr, text] => packets.send_to(text.as_bytes(), addr.parse::<SocketAddr>()?)?,
        ["servers"] => tell_servers(&first_pool(node)?),
        ["call", key] => call(&first_pool(node)?, key)?,
        ["subscribe", prefix] => {
            first_pool(node)?.subscribe_to(Subjects::Prefix(prefix), publications, 0)?.detach();
            say(json!({ "event": "subscribed" }));
        }
        ["publish", subject, text] => first_pool(node)?.publish(subject, text.as_bytes(), PATIENCE)?,
        _ => return Err(format!("unknown command: {line}").into()),
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let name = std::env::args().nth(1).ok_or("usage: demo_node NAME")?;
    let loopback = "127.0.0.1".parse()?;
    let config = Config { name: name.clone(), bind_addr: vec![loopback], bind_port: 0, ..Config::default() };
    let node = Gossip::new(config)?;
    for id in POOLS {
        node.register_pool(pool_config(id), Some(Arc::new(Reporter { pool: id })))?;
    }
    let (echo, http, packets) = (node.listen(ECHO)?, node.listen_tcp()?, node.packets()?);
    node.start()?;
    let requests = Events::new(DEFAULT_SERVE_LIMIT);
    let _server = first_pool(&node)?.serve(TOPIC, DEFAULT_SERVE_LIMIT, &requests, 0)?;
    let publications = Events::new(1); // each subscription has its own limit instead of this capacity
    say(json!({ "event": "ready", "name": name, "addr": node.local_addr().to_string(), "lang": "Rust" }));

    thread::scope(|scope| {
        scope.spawn(|| serve_echo(&echo, &name));
        scope.spawn(|| serve_http(&http, &name));
        scope.spawn(|| serve_datagrams(&packets, &name));
        scope.spawn(|| serve_topic(&requests, &name));
        scope.spawn(|| tell_publications(&publications));
        let mut is_leaving = false;
        for line in io::stdin().lines().map_while(Result::ok) {
            is_leaving = line == "quit";
            if is_leaving {
                break;
            }
            if let Err(error) = obey(&node, &packets, &publications, &line) {
                say(json!({ "event": "error", "command": line, "error": error.to_string() }));
            }
        }
        let left = if is_leaving { node.leave(PATIENCE) } else { Ok(()) };
        requests.close();
        publications.close();
        // Closes the listeners too, which ends the threads above.
        node.shutdown(PATIENCE).and(left)
    })?;
    Ok(())
}
