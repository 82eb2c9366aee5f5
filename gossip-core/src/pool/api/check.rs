//! Validates a configuration, and derives the settings of the membership protocol from it.

use crate::base::config_error::{ConfigError, Problems};
use crate::base::networks::Networks;
use crate::base::settings;
use crate::mux::prefix::Framing;
use crate::pool::api::config::{BroadcastMode, PoolConfig};
use crate::pool::api::metric_label;
use crate::pool::api::settings::KEYS;
use crate::swim::tuning::{Guards, Tuning};

/// A valid configuration, from which a machine can be created.
#[derive(Debug, Clone)]
pub struct CheckedPool {
    pub(crate) config: PoolConfig,
    pub(crate) tuning: Tuning,
}

impl CheckedPool {
    /// The configuration that was checked.
    pub fn config(&self) -> &PoolConfig {
        &self.config
    }

    /// The settings of the membership rules, derived from the configuration.
    pub fn tuning(&self) -> &Tuning {
        &self.tuning
    }

    /// The pool's second framing, if it has one: its other label, or the bare framing if a proxy removes labels.
    pub fn other_framing(&self) -> Option<Framing> {
        match self.config.framing {
            Framing::Prefix => None,
            Framing::Label(_) if self.config.skip_inbound_label_check => Some(Framing::Bare),
            Framing::Label(_) | Framing::Bare => self.config.wire().other_label.map(Framing::of_label),
        }
    }
}

impl PoolConfig {
    /// Checks every value, and their combinations. The error lists each invalid value with the rule that it breaks.
    pub fn check(self) -> Result<CheckedPool, ConfigError> {
        let mut problems = Problems::default();
        settings::check(KEYS, &self, &mut problems);
        self.check_labels(&mut problems);
        self.check_versions(&mut problems);
        let rule = format!("must be at most probe_interval ({:?})", self.probe_interval);
        let late = !self.probe_interval.is_zero() && self.probe_timeout > self.probe_interval;
        problems.refuse(late, "probe_timeout", format!("{:?}", self.probe_timeout), rule);
        // Nodes without the shared map read any feature bit as support for relayed broadcasts.
        let is_plain = self.map_size > 0 && self.broadcast_mode == BroadcastMode::Plain;
        problems.refuse(is_plain, "map_size", self.map_size, "must be 0 if broadcast_mode is plain");
        let lacks_map = !self.map_file.is_empty() && self.map_size == 0;
        problems.refuse(
            lacks_map,
            "map_file",
            format!("{:?}", self.map_file),
            "must be empty if map_size is 0; set map_size too",
        );
        let rule = format!("must be at most max_members ({})", self.max_members);
        problems.refuse(self.min_members > self.max_members, "min_members", self.min_members, rule);
        metric_label::check(&self.metric_labels, &mut problems);
        let nameless = self.seeds.iter().find(|seed| self.require_node_names && !seed.contains('/'));
        if let Some(seed) = nameless {
            let rule = "must be name/host:port, since require_node_names is set";
            problems.refuse(true, "seeds", format!("{seed:?}"), rule);
        }
        problems.into_result()?;
        let tuning = self.tuning();
        Ok(CheckedPool { config: self, tuning })
    }

    /// A label pool has its label in the framing, a bare pool has no label, and a prefix pool may have one.
    fn check_labels(&self, problems: &mut Problems) {
        let set_twice = match &self.framing {
            Framing::Prefix => None,
            Framing::Label(_) => Some("must be empty: a label pool's label is part of its framing"),
            Framing::Bare => Some("must be empty: a bare pool has no label; use a label pool"),
        };
        if let Some(rule) = set_twice {
            let value = format!("{} bytes long", self.label.len());
            problems.refuse(!self.label.is_empty(), "label", value, rule);
        }
        for (field, other) in [("next_label", &self.next_label), ("former_label", &self.former_label)] {
            let Some(other) = other else { continue };
            let value = format!("{} bytes long", other.len());
            let same = *other == self.wire().label;
            problems.refuse(same, field, &value, "must differ from the pool's current label");
            let rule = "must not be set together with skip_inbound_label_check";
            problems.refuse(self.skip_inbound_label_check, field, value, rule);
        }
        let both = self.next_label.is_some() && self.former_label.is_some();
        problems.refuse(both, "former_label", "set", "must not be set together with next_label");
    }

    fn check_versions(&self, problems: &mut Problems) {
        let min = self.delegate_protocol_min;
        let max = self.delegate_protocol_max;
        let rule = format!("must be at most delegate_protocol_max ({max})");
        problems.refuse(min > max, "delegate_protocol_min", min, rule);
        let spoken = self.delegate_protocol_version;
        let rule = format!("must be from delegate_protocol_min ({min}) to delegate_protocol_max ({max})");
        problems.refuse(
            min <= max && !(min..=max).contains(&spoken),
            "delegate_protocol_version",
            spoken,
            rule,
        );
    }

    fn tuning(&self) -> Tuning {
        Tuning {
            versions: self.versions(),
            relay: self.broadcast_mode != BroadcastMode::Plain,
            map: self.map_size > 0,
            map_file: !self.map_file.is_empty(),
            probe_interval: self.probe_interval,
            probe_timeout: self.probe_timeout,
            indirect_checks: self.indirect_checks,
            stream_pings: !self.disable_tcp_pings,
            awareness_max: self.awareness_max_multiplier,
            suspicion_mult: self.suspicion_mult,
            suspicion_max_timeout_mult: self.suspicion_max_timeout_mult,
            guards: Guards { buddy: true, verify_reports: true },
            retransmit_mult: self.retransmit_mult,
            gossip_interval: self.gossip_interval,
            gossip_nodes: self.gossip_nodes,
            gossip_to_the_dead: self.gossip_to_the_dead_time,
            push_pull_interval: self.push_pull_interval,
            stream_timeout: self.tcp_timeout,
            query_timeout: self.query_timeout,
            dead_node_reclaim: self.dead_node_reclaim_time,
            allowed_networks: Networks::new(&self.cidrs_allowed),
            max_members: self.max_members,
        }
    }
}
