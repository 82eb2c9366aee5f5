//! Keeps a running agent in step with its files: SIGHUP applies their changes, and a rotation changes them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use gossip_core::{AsyncPool, Key, PoolConfig, PoolId, hide_keys};
use tokio::sync::mpsc;

use super::{stop, systemd};
use crate::base::failure::Result;
use crate::base::json::Object;
use crate::base::threads::on_thread;
use crate::config::settings::Settings;
use crate::output::characters::clean;
use crate::routes::key_files::{KeyFiles, is_credential};
use crate::state::view::{Phase, View};

/// The time in which new metadata must be gossiped.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads the settings again. It may wait for a disk.
pub(crate) type Loader = Arc<dyn Fn() -> Result<Settings> + Send + Sync>;

pub(super) struct Reloader {
    view: Rc<View>,
    key_files: Arc<KeyFiles>,
    load: Loader,
    first: Settings,
    /// The configuration of each pool at its latest successful reload.
    applied: BTreeMap<PoolId, PoolConfig>,
    /// All seeds that each pool has been given. It keeps trying them.
    seeds: BTreeMap<PoolId, BTreeSet<String>>,
}

impl Reloader {
    pub(super) fn new(view: Rc<View>, key_files: Arc<KeyFiles>, load: Loader, first: Settings) -> Self {
        let applied = first.pools.iter().map(|pool| (pool.id, pool.clone())).collect();
        let seeds = first.pools.iter().map(|pool| (pool.id, pool.seeds.iter().cloned().collect())).collect();
        Self { view, key_files, load, first, applied, seeds }
    }

    pub(super) async fn run(mut self) {
        loop {
            stop::hangup().await;
            if stop::is_stopping() {
                return;
            }
            // Before the agent is ready, systemd would take the end of a reload for the end of the start.
            let is_ready = self.view.phase.get() == Phase::Serving;
            if is_ready {
                systemd::reloading();
            }
            let load = Arc::clone(&self.load);
            match on_thread(move || load()).await.flatten() {
                Ok(settings) => self.apply_all(&settings).await,
                Err(failure) => {
                    let why = hide_keys(&clean(&failure.text));
                    self.view.bus.log("error", format!("reload failed, nothing was changed: {why}"));
                }
            }
            if is_ready {
                systemd::notify("READY=1");
            }
        }
    }

    /// Applies the changes of keys and metadata, and joins new seeds.
    async fn apply_all(&mut self, settings: &Settings) {
        let (mut reloaded, mut ignored) = (Vec::new(), self.first.needs_restart_for(settings));
        let mut ignored_keys = Vec::new();
        for config in &settings.pools {
            let id = config.id;
            let Some(pool) = self.view.pool(id.0.into()).map(|view| view.pool.clone()) else { continue };
            let applies_keys = !keys_need_restart(&pool, config).await;
            match self.apply(&pool, config, settings, applies_keys).await {
                Ok(()) => reloaded.push(id.0),
                Err(failure) => {
                    self.view.bus.log("error", format!("pool {id}: reload was incomplete: {failure}"))
                }
            }
            let has_removed_seeds = self.seeds[&id].iter().any(|seed| !config.seeds.contains(seed));
            ignored.extend(has_removed_seeds.then(|| format!("removed seeds of pool {id}")));
            ignored_keys.extend((!applies_keys).then(|| format!("keys of pool {id}")));
        }
        ignored.extend(ignored_keys);
        if !ignored.is_empty() {
            self.view
                .bus
                .log("warning", format!("restart the agent to apply these changes: {}", ignored.join(", ")));
        }
        self.view.bus.publish("reloaded", None, Object::new().with("pools", reloaded));
    }

    async fn apply(
        &mut self,
        pool: &AsyncPool,
        config: &PoolConfig,
        settings: &Settings,
        with_keys: bool,
    ) -> Result<()> {
        let (id, file) = (config.id, settings.key_files.get(&config.id).cloned());
        if let Some(file) = file.as_ref().filter(|file| is_credential(file)) {
            let text = format!(
                "pool {id}: {} is a systemd credential; restart the service to read it again",
                file.display()
            );
            self.view.bus.log("info", text);
        }
        if with_keys {
            let (files, pool, keys) =
                (Arc::clone(&self.key_files), pool.to_blocking(), config.keyring.clone());
            if let Some(warning) =
                on_thread(move || files.apply(&pool, keys.keys(), file.as_deref())).await??
            {
                self.view.bus.log("warning", format!("pool {id}: {warning}"));
            }
        }
        let before = &self.applied[&id];
        if config.meta != before.meta {
            pool.update_node(&config.meta, UPDATE_TIMEOUT).await?;
        }
        let new_seeds: Vec<_> = config.seeds.iter().filter(|seed| !before.seeds.contains(seed)).collect();
        if !new_seeds.is_empty() {
            pool.add_seeds(&new_seeds)?;
        }
        self.applied.insert(id, config.clone());
        self.seeds.entry(id).or_default().extend(config.seeds.iter().cloned());
        Ok(())
    }
}

/// Whether a pool's first keys come with new `gossip_verify_*` settings. The old ones could isolate the node.
async fn keys_need_restart(pool: &AsyncPool, new: &PoolConfig) -> bool {
    let verifies = |config: &PoolConfig| (config.gossip_verify_incoming, config.gossip_verify_outgoing);
    !new.keyring.is_empty()
        && verifies(pool.config()) != verifies(new)
        && pool.keys().await.is_ok_and(|keys| keys.is_empty())
}

/// Tells the operator whether the key of each rotation is saved for the next start.
pub(super) fn follow_rotations(view: Rc<View>, key_files: Arc<KeyFiles>) -> impl Future<Output = ()> {
    let (sender, mut steps) = mpsc::unbounded_channel();
    view.bus.listen(move |event| {
        if event.get("event") == Some("migrated") && event.get("kind") == Some("key") {
            let _ = sender.send((event.get::<u64>("pool").unwrap_or_default(), event.shown("step")));
        }
    });
    async move {
        let mut warned = BTreeMap::<PoolId, (Option<Key>, String)>::new();
        while let Some((id, step)) = steps.recv().await {
            let Some(pool) = view.pool(id).map(|view| view.pool.to_blocking()) else { continue };
            // From the second step on, members encrypt with the new key. The rotation may stop there.
            let (id, files, is_in_use) = (pool.id(), Arc::clone(&key_files), step != "accept");
            let follow = move || -> Result<_> {
                let new = pool.keys()?.first().filter(|_| is_in_use).cloned();
                Ok((files.follow(&pool, new.as_ref())?, new, files.file(id).unwrap_or_default()))
            };
            match on_thread(follow).await.flatten() {
                Ok((Some(to_do), new, _)) if is_in_use => {
                    let warning = (new, to_do.clone());
                    if warned.insert(id, warning.clone()) != Some(warning) {
                        view.bus.log("warning", format!("pool {id} has a new key: {to_do}"));
                    }
                }
                Ok((None, _, file)) if step == "require" => {
                    view.bus.log("info", format!("pool {id} has a new key, saved in {}", file.display()));
                }
                _ => {}
            }
        }
    }
}
