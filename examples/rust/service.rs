//! A worker that serves a topic, and calls it.

use gossip_core::{DEFAULT_SERVE_LIMIT, Error, Event, Events, connect};
use std::{thread, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(30);

fn main() -> Result<(), Error> {
    let pool = connect("shop", &[], TIMEOUT)?;

    let requests = Events::new(1); // the topic's limit applies instead of this capacity
    let _server = pool.serve("shout", DEFAULT_SERVE_LIMIT, &requests, 0)?;
    thread::spawn(move || {
        while let Ok(Event::Requested { message, responder, .. }) = requests.take_one(None) {
            let _ = responder.reply(message.bytes.to_ascii_uppercase());
        }
    });
    assert_eq!(pool.call_service("shout", Some(b"user:42"), "hello", TIMEOUT)?.result?, "HELLO");

    pool.disconnect(TIMEOUT)?;
    Ok(())
}
