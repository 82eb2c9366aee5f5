//! A worker that lists the members, uses the shared map, and receives a publication.

use gossip_core::{Error, Event, Events, Put, Subjects, connect};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

fn main() -> Result<(), Error> {
    let pool = connect("shop", &[("meta", "web")], TIMEOUT)?;
    for member in pool.members().iter() {
        println!("{} has the metadata {}", member.name(), member.meta().escape_ascii());
    }

    pool.put("dark-mode", b"on", Put::default())?; // any member may change it, and it never expires
    if let Some(entry) = pool.get("dark-mode")? {
        println!("dark-mode is {}", entry.value().escape_ascii());
    }
    pool.remove("dark-mode", false)?; // false: the shared entry

    let events = Events::new(1024);
    let _subscription = pool.subscribe_to(Subjects::Prefix("room:"), &events, 0)?;
    pool.publish("room:42", b"hello", TIMEOUT)?;
    match events.take_one(Some(TIMEOUT)) {
        Ok(Event::Published { publication, .. }) => println!("{}", publication.data().escape_ascii()),
        Ok(Event::PublicationsLost { .. }) => println!("reload your data here"),
        other => panic!("unexpected: {other:?}"),
    }

    pool.disconnect(TIMEOUT)?;
    Ok(())
}
