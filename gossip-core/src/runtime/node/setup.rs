//! Describes a node to the machine of one of its pools.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tokio::runtime::Handle;

use crate::net::error::NetError;
use crate::pool::api::action::Asks;
use crate::pool::api::check::CheckedPool;
use crate::pool::api::config::PoolConfig;
use crate::pool::machine::{CALL_MEMORY, Descent, Identity, Machine, Setup, Worker};
use crate::runtime::driver::descriptors::descriptor_limit;
use crate::runtime::entropy;
use crate::runtime::error::Error;
use crate::runtime::node::NodeInner;
use crate::runtime::node::launch::{launch, new_machine};
use crate::runtime::node::pool::PoolInner;
use crate::runtime::worker::further_pools::{
    announce_pool, first_pool_before, link_to_first_pool, link_to_origin,
};
use crate::runtime::worker::ports;
use crate::runtime::worker::user_key::{self, Applicant, UserKey};
use crate::wire::nonce::Nonces;

/// A pool whose start can no longer fail.
pub(super) struct PreparedStart {
    setup: Setup,
    user_key: Option<UserKey>,
}

impl NodeInner {
    /// A machine that never runs. It shows whether the real one can be built, and which size limits that will have. The
    /// real one gets the entries of the map file, which must stay with the pool if the start fails.
    pub(super) fn trial_machine(
        &self,
        pool: &CheckedPool,
        identity: &Identity,
    ) -> Result<Box<Machine>, Error> {
        let mut setup = self.setup(pool, identity.clone(), Asks::default())?;
        if pool.config().is_keyless() {
            setup.generated_key = Some(user_key::for_trial()?);
        }
        Ok(new_machine(setup, self.clock)?)
    }

    /// Does the steps of a start that can fail. A worker looks for its neighbours, and a pool without a key may wait for its generated one.
    pub(super) fn prepare_start(
        &self,
        pool: &CheckedPool,
        identity: Identity,
        asks: Asks,
    ) -> Result<PreparedStart, Error> {
        let worker = self.as_worker(pool.config(), &identity)?;
        let obtain_key = || self.applicant().user_key(pool.config(), worker.as_ref());
        let user_key = pool.config().is_keyless().then(obtain_key).transpose()?;
        let generated_key = user_key.as_ref().map(UserKey::for_machine).transpose()?;
        Ok(PreparedStart {
            setup: Setup { worker, generated_key, ..self.setup(pool, identity, asks)? },
            user_key,
        })
    }

    pub(super) fn start_pool(&self, pool: &Arc<PoolInner>, start: PreparedStart, runtime: &Handle) {
        link_to_first_pool(&self.config, &self.pools, pool);
        announce_pool(&self.pools, pool);
        launch(pool, Setup { descent: link_to_origin(&self.pools, pool), ..start.setup }, runtime);
        if let Some(key) = start.user_key {
            key.share(pool, runtime);
        }
    }

    fn setup(&self, pool: &CheckedPool, identity: Identity, asks: Asks) -> Result<Setup, Error> {
        Ok(Setup {
            pool: pool.clone(),
            identity,
            asks,
            seed: entropy::seed().map_err(Error::System)?,
            phase_seed: Some(self.phase_seed),
            nonces: Nonces::from_os(entropy::fill),
            budget: self.budget.clone(),
            call_memory: CALL_MEMORY,
            descriptors: descriptor_limit(),
            has_links: true,
            has_tunnels: true,
            has_journal: true,
            // `prepare_start` fills in these two.
            generated_key: None,
            worker: None,
            // `start_pool` fills in this one.
            descent: Descent::Unrelated,
            // `launch` fills in these three.
            saves_keys: false,
            own_addresses: None,
            map_file: None,
        })
    }

    /// The ports and the present neighbours of a node with `worker_ports`.
    fn as_worker(&self, pool: &PoolConfig, identity: &Identity) -> Result<Option<Worker>, NetError> {
        let Some(ports) = self.config.worker_ports.clone() else { return Ok(None) };
        let is_later_pool = first_pool_before(&self.config, &self.pools, pool.id).is_some();
        if !is_later_pool {
            self.port.seed_role().set_application(&pool.label);
        }
        let advertised = identity.addr.ip.ip();
        Ok(Some(Worker {
            ports,
            seed_port: self.config.bind_port,
            neighbours: ports::neighbours(&self.config, self.port.local_addr(), advertised)?,
            is_later_pool,
            is_command: self.is_command.load(Relaxed),
        }))
    }

    fn applicant(&self) -> Applicant {
        let is_tool = self.is_command.load(Relaxed) || self.port.seed_role().is_agent();
        Applicant {
            clock: self.clock,
            bound: self.port.local_addr(),
            is_tool,
            patient: self.patient.get().copied(),
        }
    }
}
