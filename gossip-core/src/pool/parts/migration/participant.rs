//! Takes the steps of a migration that this node or another one runs.
//!
//! A request must prove that the peer has a key of the pool (see `remote_migration`), and must carry this node's latest
//! token. Steps are taken in order. A request for a step that is already taken isn't an error.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use tracing::{debug, info};

use crate::base::ids::ExchangeId;
use crate::base::limit::warn_limited;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::{Action, Notice};
use crate::pool::api::labels::Labels;
use crate::pool::api::migration::{Migrated, Migration, MigrationKind, RemoteMigration, Step, StepRefusal};
use crate::pool::context::{Context, Purpose};
use crate::wire::keyring::{Key, KeyChange};
use crate::wire::limits::LABEL_MAX;
use crate::wire::step::{self, StepAnswer, StepRequest, StepStatus, Token};

/// How long other migrations are refused after a step.
const LEASE: Duration = Duration::from_secs(60);

type StepResult = Result<(), StepRefusal>;

#[derive(Debug, Default)]
pub(crate) struct Participant {
    /// The token that the next request must carry.
    token: Option<Token>,
    /// The migration in progress, and when its latest step was.
    lease: Option<(Migration, Time)>,
    pending: Option<PendingStep>,
    pub(crate) driver_saves_keys: bool,
    /// The change of the pending step, until the driver has taken it.
    pub(crate) to_save: Option<KeyChange>,
}

/// A step that waits for the driver to change the labels, or to save the keys.
#[derive(Debug)]
struct PendingStep {
    to: Migration,
    migrated: Migrated,
    /// The exchange that asked for it, if not this node itself.
    asked: Option<ExchangeId>,
}

impl Participant {
    pub(crate) fn on_request(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        request: &StepRequest,
        encrypted: bool,
        by: NodeName,
    ) {
        let Some(stream) = context.inbound(id) else { return };
        // The connection is no longer idle, so the change of layers doesn't close it.
        stream.idle_since = None;
        let (to, token) = match read_step(context, request, encrypted) {
            Ok(read) => read,
            Err(refusal) => return self.answer(context, id, None, Err(refusal)),
        };
        let result = if self.is_busy(context, &to) {
            Err(StepRefusal::Busy)
        } else if self.token != Some(token) {
            Ok(StepStatus::TokenIssued)
        } else {
            self.token = None;
            match self.take_step(context, &to, request.step, by, Some(id)) {
                Ok(false) => return,
                taken => taken.map(|_| status(context)),
            }
        };
        self.answer(context, id, Some(&to), result);
    }

    fn answer(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        to: Option<&Migration>,
        result: Result<StepStatus, StepRefusal>,
    ) {
        // The other refusals are part of the normal flow.
        if let Err(refusal @ (StepRefusal::Forbidden | StepRefusal::Clear | StepRefusal::Impossible)) = result
        {
            context.stats.steps_refused += 1;
            warn_limited!(
                context.limiter, context.now(), reason: refusal.name(), "a step of a migration is refused",
                hint: "check remote_migration, and the report of the node that runs the migration", %refusal
            );
        } else if result == Err(StepRefusal::KeyFile) {
            // The driver has logged the cause.
            context.stats.steps_refused += 1;
        }
        let token = *self.token.get_or_insert_with(|| context.nonces.next());
        let reached = to.and_then(|to| reached(context, to));
        let answer = StepAnswer { token, reached, result, members_hash: members_hash(context) };
        context.act(Action::Reply { id, answer: answer.encode().into() });
    }

    pub(super) fn waits_for_host(&self) -> bool {
        self.pending.is_some()
    }

    /// Whether another migration blocks this one.
    pub(super) fn is_busy(&self, context: &Context, to: &Migration) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.to != *to)
            || self.lease.as_ref().is_some_and(|(other, at)| other != to && context.now().since(*at) < LEASE)
            || matches!(to, Migration::Label(label) if would_cut_off_members(context, label))
    }

    /// Other migrations must wait until this one has ended, or has taken no step for a while.
    fn keep_lease(&mut self, now: Time, to: &Migration, step: Step) {
        self.lease = (step < Step::Require).then(|| (to.clone(), now));
    }

    /// Takes a step, unless it is already taken. Returns false if the step waits for the driver.
    pub(super) fn take_step(
        &mut self,
        context: &mut Context,
        to: &Migration,
        step: Step,
        by: NodeName,
        asked: Option<ExchangeId>,
    ) -> Result<bool, StepRefusal> {
        let reached = reached(context, to);
        if reached >= Some(step) {
            self.keep_lease(context.now(), to, step);
            return Ok(true);
        }
        if Step::after(reached) != Some(step) {
            return Err(StepRefusal::Order);
        }
        if self.pending.is_some() {
            return Err(StepRefusal::Busy);
        }
        let migrated = Migrated { kind: to.kind(), step, by };
        match (to, key_change(to, step)) {
            (Migration::Label(label), _) => {
                let held = Labels { own: context.layers.own().label.clone(), ..Labels::default() };
                // The driver must know of the change before others do.
                context.act(Action::Relabel { labels: held.after(step, label.clone()) });
            }
            (_, Some(change)) if self.driver_saves_keys => self.to_save = Some(change),
            _ => return self.complete(context, to, migrated).map(|()| true),
        }
        self.pending = Some(PendingStep { to: to.clone(), migrated, asked });
        Ok(false)
    }

    /// The driver has changed the labels, or could not; true if this node itself asked for it.
    pub(crate) fn on_relabelled(&mut self, context: &mut Context, changed: bool) -> bool {
        self.resume(context, changed.then_some(()).ok_or(StepRefusal::Impossible)).is_some()
    }

    /// The driver has saved the keys, or could not. Returns the step's result if this node itself asked for it.
    pub(crate) fn on_keys_saved(&mut self, context: &mut Context, is_saved: bool) -> Option<StepResult> {
        self.resume(context, is_saved.then_some(()).ok_or(StepRefusal::KeyFile))
    }

    fn resume(&mut self, context: &mut Context, of_host: StepResult) -> Option<StepResult> {
        let PendingStep { to, migrated, asked } = self.pending.take()?;
        let result = of_host.and_then(|()| self.complete(context, &to, migrated));
        let Some(id) = asked else { return Some(result) };
        self.answer(context, id, Some(&to), result.map(|()| status(context)));
        None
    }

    fn complete(&mut self, context: &mut Context, to: &Migration, migrated: Migrated) -> StepResult {
        if to.key().is_some() {
            rekey(context, to, migrated.step)?;
        }
        self.keep_lease(context.now(), to, migrated.step);
        step_taken(context, migrated);
        Ok(())
    }
}

/// A node accepts two labels at most. After an interrupted migration, a third would replace one that members still use.
fn would_cut_off_members(context: &Context, label: &Bytes) -> bool {
    let own = context.layers.own();
    let is_third = own.label != *label && own.other_label.as_ref().is_some_and(|other| other != label);
    let mut live = context.swim.roster().iter().filter(|record| record.state.is_live());
    is_third && live.any(|record| context.layers.to(record.node.addr.socket_addr()).label != own.label)
}

/// The migration and the token of a request, or the reason to refuse it.
fn read_step(
    context: &Context,
    request: &StepRequest,
    encrypted: bool,
) -> Result<(Migration, Token), StepRefusal> {
    let allowed = context.config.remote_migration;
    if allowed == RemoteMigration::Never {
        return Err(StepRefusal::Forbidden);
    }
    let installed = context.layers.own().keyring.keys();
    match request.kind {
        MigrationKind::Key if !encrypted => Err(StepRefusal::Clear),
        MigrationKind::Key => {
            let sent = Key::new(&request.body).ok();
            let keys: Vec<_> = installed.iter().cloned().chain(sent).collect();
            let (token, key) = request.open(&keys).ok_or(StepRefusal::NoKey)?;
            Ok((Migration::Key(key.clone()), token))
        }
        // Encrypted or not: the token shows that the sender holds the key.
        MigrationKind::Encryption => {
            let (token, key) = request.open(installed).ok_or(StepRefusal::NoKey)?;
            Ok((Migration::Encryption(key.clone()), token))
        }
        MigrationKind::Label if !encrypted && allowed != RemoteMigration::Always => Err(StepRefusal::Clear),
        MigrationKind::Label => {
            let token = request.token.as_slice().try_into().map_err(|_| StepRefusal::Impossible)?;
            if request.body.len() > LABEL_MAX {
                return Err(StepRefusal::Impossible);
            }
            Ok((Migration::Label(Bytes::copy_from_slice(&request.body)), token))
        }
    }
}

pub(super) fn members_hash(context: &Context) -> u64 {
    let live = context.swim.roster().iter().filter(|record| record.state.is_live());
    step::members_hash(live.map(|record| record.node.name.as_bytes()))
}

/// The latest step of a migration that this node has taken.
pub(super) fn reached(context: &Context, to: &Migration) -> Option<Step> {
    let wire = &context.layers.own();
    let (accepts, speaks, requires) = match to {
        Migration::Key(key) => {
            let keys = wire.keyring.keys();
            (keys.contains(key), keys.first() == Some(key), keys.len() == 1)
        }
        Migration::Encryption(key) => {
            let keys = wire.keyring.keys();
            let speaks = keys.first() == Some(key) && wire.verify_outgoing;
            (keys.contains(key), speaks, wire.verify_incoming)
        }
        Migration::Label(label) => {
            let speaks = wire.label == *label;
            (speaks || wire.other_label.as_ref() == Some(label), speaks, wire.other_label.is_none())
        }
    };
    match (accepts, speaks, requires) {
        (false, ..) => None,
        (true, false, _) => Some(Step::Accept),
        (true, true, false) => Some(Step::Speak),
        (true, true, true) => Some(Step::Require),
    }
}

/// Whether an exchange is in progress that this node began before its layers changed. It still uses the old layers, and
/// doesn't understand the new ones.
pub(super) fn drains(context: &Context) -> bool {
    let may_stay =
        |purpose: Purpose| purpose.is_inbound() || matches!(purpose, Purpose::Idle | Purpose::Step);
    let mut older = context.streams.values().filter(|one| one.generation < context.layers.generation());
    // A host without members takes no steps, and a join of it may be silent for `tcp_timeout`.
    let has_member = |host: IpAddr| {
        context.swim.roster().iter().any(|it| it.state.is_live() && it.node.addr.socket_addr().ip() == host)
    };
    older.any(|it| !may_stay(it.purpose) && (it.purpose != Purpose::Join || has_member(it.peer.ip())))
}

fn status(context: &Context) -> StepStatus {
    if drains(context) { StepStatus::Draining } else { StepStatus::Done }
}

fn step_taken(context: &mut Context, migrated: Migrated) {
    context.stats.steps_taken += 1;
    let Migrated { kind, step, by } = &migrated;
    info!(kind = kind.name(), step = step.name(), %by, "migration step completed");
    context.notify(Notice::Migrated(migrated));
}

fn key_change(to: &Migration, step: Step) -> Option<KeyChange> {
    let key = to.key()?.clone();
    match step {
        Step::Accept => Some(KeyChange::Add(key)),
        Step::Speak => Some(KeyChange::Use(key)),
        Step::Require => (to.kind() == MigrationKind::Key).then_some(KeyChange::Keep(key)),
    }
}

fn rekey(context: &mut Context, to: &Migration, step: Step) -> StepResult {
    let changed = context.change_layers(|wire| {
        match (to.kind(), step) {
            (MigrationKind::Encryption, Step::Accept) if wire.keyring.is_empty() => {
                wire.verify_incoming = false;
                wire.verify_outgoing = false;
            }
            (MigrationKind::Encryption, Step::Speak) => wire.verify_outgoing = true,
            (MigrationKind::Encryption, Step::Require) => wire.verify_incoming = true,
            _ => {}
        }
        if let Some(change) = key_change(to, step) {
            change.apply(&mut wire.keyring)?;
        }
        Ok(())
    });
    changed.map_err(|error| {
        debug!(%error, "a migration step is impossible");
        StepRefusal::Impossible
    })
}
