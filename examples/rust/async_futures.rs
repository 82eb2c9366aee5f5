//! The futures of a pool run on any executor: here on that of the crate `futures`, without tokio.
//!
//! `cargo run --bin async_futures`; a node joins another one, and prints the members.

use std::time::Duration;

use futures_executor::block_on;
use gossip_core::{AsyncPool, Config, Error, Gossip, PoolConfig};

const PATIENCE: Duration = Duration::from_secs(10);

async fn meet(pool: &AsyncPool, seed: String) -> Result<(), Error> {
    let joined = pool.join(&[seed], PATIENCE).await?;
    for addr in joined.reached {
        println!("{addr} answered after {:?}", pool.ping(addr, PATIENCE).await?);
    }
    pool.leave(PATIENCE).await
}

fn main() -> Result<(), Error> {
    let config = |name: &str| Config {
        name: name.into(),
        bind_addr: vec![[127, 0, 0, 1].into()],
        bind_port: 0,
        ..Config::default()
    };
    let (ada, bob) = (Gossip::new(config("ada"))?, Gossip::new(config("bob"))?);
    ada.register_pool(PoolConfig::lan(1), None)?;
    let pool = bob.register_pool(PoolConfig::lan(1), None)?;
    ada.start()?;
    bob.start()?;

    block_on(meet(&pool.to_async(), ada.local_addr().to_string()))?;

    bob.shutdown(PATIENCE)?;
    ada.shutdown(PATIENCE)
}
