//! The shared map. Readers get snapshots. A writer uses the machine itself if it is idle, and otherwise waits for the
//! pool's task.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire};

use crate::pool::api::error::CommandError;
use crate::pool::api::map::{MapView, Put, check_entry};
use crate::pool::api::map_entry::MapEntry;
use crate::pool::machine::Machine;
use crate::runtime::clock::Clock;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};

brief!(
    /// Writes an entry of the shared map, which needs a [`map_size`](crate::PoolConfig::map_size). This node sees it
    /// at once, and the other members milliseconds later. The call never waits for the network.
    ///
    /// A key has 1 to 255 bytes, none of them zero. A value has up to 1 MiB.
    pub async fn put(&self, key: &str, value: &[u8], put: Put) -> Result<(), Error> {
        self.write(key, Some(value), put).await.map(drop)
    }

    /// Deletes the shared entry `key`, or this member's own. Returns whether this node had the entry.
    pub async fn remove(&self, key: &str, own: bool) -> Result<bool, Error> {
        self.write(key, None, Put { own, ttl: None }).await
    }
);

immediate!(
    /// A snapshot of the shared map. It takes no lock and copies no entry.
    pub fn map(&self) -> Result<MapView, Error> {
        let has_map = self.config().map_size > 0;
        if has_map { Ok(MapView::clone(&self.0.map.load())) } else { Err(CommandError::NoMap.into()) }
    }

    /// The shared entry `key`.
    pub fn get(&self, key: &str) -> Result<Option<MapEntry>, Error> {
        Ok(self.map()?.get(key).cloned())
    }

    /// The shared and own entries whose keys begin with `prefix`, ordered by key and then by member.
    pub fn entries(&self, prefix: &str) -> Result<Vec<MapEntry>, Error> {
        Ok(self.map()?.entries(prefix).cloned().collect())
    }
);

impl AsyncPool {
    async fn write(&self, key: &str, value: Option<&[u8]>, put: Put) -> Result<bool, Error> {
        check_entry(key, value.unwrap_or_default())?;
        if let Some(written) = self.write_at_once(key, value, put) {
            return Ok(written?);
        }
        let key = key.to_owned();
        let value = value.map(<[u8]>::to_vec);
        let pool = Arc::downgrade(&self.0);
        let write = move |machine: &mut Machine, now| {
            let existed = machine.write_entry(now, Clock::wall(), &key, value.as_deref(), put);
            if let Some(pool) = pool.upgrade() {
                // Before the reply, so that the caller reads its own write.
                pool.publish_map(machine);
                pool.writes_queued.fetch_sub(1, AcqRel);
            }
            existed
        };
        self.0.writes_queued.fetch_add(1, AcqRel);
        let written = self.0.with_machine(write).await;
        if let Err(Error::NotStarted) = written {
            self.0.writes_queued.fetch_sub(1, AcqRel);
        }
        written
    }

    /// `None` if the write has to go through the pool's task.
    fn write_at_once(&self, key: &str, value: Option<&[u8]>, put: Put) -> Option<Result<bool, CommandError>> {
        let pool = &self.0;
        // A queued write must not be overtaken: its caller may have dropped the future and made this one.
        if pool.writes_queued.load(Acquire) > 0 || pool.running(|_| ()).is_err() {
            return None;
        }
        let write = |machine: &mut Machine| {
            let existed = machine.write_entry(pool.site.clock.now(), Clock::wall(), key, value, put)?;
            pool.publish_map(machine);
            Ok(existed)
        };
        pool.loan.as_ref()?.try_write(&pool.site.inputs, value.map_or(0, <[u8]>::len), write)
    }
}
