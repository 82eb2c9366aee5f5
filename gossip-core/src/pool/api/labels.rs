//! The labels of a pool, and the layers with which it begins.

use bytes::Bytes;

use crate::mux::prefix::Framing;
use crate::pool::api::config::PoolConfig;
use crate::wire::budget::Budget;
use crate::wire::layers::Wire;
use crate::wire::step::Step;

/// The labels of a pool. An empty label means that no label is sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Labels {
    /// The label with which the pool sends.
    pub own: Bytes,
    /// A label that it also accepts, and uses for peers that already send with it.
    pub next: Option<Bytes>,
    /// The previous label, which it still accepts.
    pub former: Option<Bytes>,
}

impl Labels {
    /// These labels after a step towards `label`, empty for none.
    pub(crate) fn after(self, step: Step, label: Bytes) -> Self {
        match step {
            Step::Accept => Self { own: self.own, next: Some(label), former: None },
            Step::Speak if self.own == label => self,
            Step::Speak => Self { own: label, next: None, former: Some(self.own) },
            Step::Require => Self { own: label, ..Self::default() },
        }
    }
}

impl PoolConfig {
    /// The labels with which the pool begins.
    pub(crate) fn labels(&self) -> Labels {
        let own = match &self.framing {
            Framing::Prefix => self.label.clone(),
            Framing::Label(label) => label.clone(),
            Framing::Bare => Bytes::new(),
        };
        Labels { own, next: self.next_label.clone(), former: self.former_label.clone() }
    }

    /// The same pool under these labels.
    pub(crate) fn with_labels(&self, labels: &Labels) -> Self {
        let Labels { own, next, former } = labels.clone();
        let (framing, label) = match &self.framing {
            Framing::Prefix => (Framing::Prefix, own),
            Framing::Bare | Framing::Label(_) => (Framing::of_label(own), Bytes::new()),
        };
        Self { framing, label, next_label: next, former_label: former, ..self.clone() }
    }

    /// The layers with which the pool begins.
    pub(in crate::pool) fn wire(&self) -> Wire {
        let Labels { own, next, former } = self.labels();
        Wire {
            prefix: (self.framing == Framing::Prefix).then(|| self.id.prefix()),
            label: own,
            other_label: next.or(former),
            skip_inbound_label_check: self.skip_inbound_label_check,
            keyring: self.keyring.clone(),
            verify_incoming: self.gossip_verify_incoming,
            verify_outgoing: self.gossip_verify_outgoing,
            compression: self.enable_compression,
            encryption_version: if self.protocol_version == 1 { 0 } else { 1 },
            budget: Budget::default(),
        }
    }
}
