//! Requests between two nodes in one process. The request goes to the first member that takes it.

use std::thread;
use std::time::Duration;

use gossip_core::{Config, DEFAULT_SERVE_LIMIT, Error, Event, Events, Gossip, Pool, PoolConfig};

const TIMEOUT: Duration = Duration::from_secs(30);

fn start(name: &str) -> Result<(Gossip, Pool), Error> {
    let bind_addr = vec![[127, 0, 0, 1].into()];
    let node = Gossip::new(Config { name: name.into(), bind_addr, bind_port: 0, ..Config::default() })?;
    let pool = node.register_pool(PoolConfig::lan(1), None)?;
    node.start()?;
    Ok((node, pool))
}

/// Answers requests until the queue is closed.
fn shout(requests: &Events) {
    while let Ok(event) = requests.take_one(None) {
        if let Event::Requested { message, responder, .. } = event
            && let Err(error) = responder.reply(message.bytes.to_ascii_uppercase())
        {
            eprintln!("could not reply: {error}");
        }
    }
}

fn main() -> Result<(), Error> {
    let (seed, bob) = start("bob")?;
    let requests = Events::new(DEFAULT_SERVE_LIMIT);
    // Dropping the server stops serving.
    let _server = bob.serve("shout", DEFAULT_SERVE_LIMIT, &requests, 0)?;
    thread::spawn(move || shout(&requests));

    let (_node, ada) = start("ada")?;
    ada.join(&[seed.local_addr().to_string()], TIMEOUT)?;
    // ada doesn't serve the topic, so the request moves on to bob.
    let end = ada.request_first(ada.members().members(), "shout", "hello", TIMEOUT)?;
    let reply = end.result?;
    if let Some(chosen) = end.chosen {
        println!("{}: {}", chosen.member.name(), reply.escape_ascii());
    }
    ada.leave(TIMEOUT)
}
