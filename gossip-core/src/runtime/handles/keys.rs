//! Changes of keys and labels: on this node step by step, or on all members in one migration.

use std::pin::pin;
use std::sync::mpsc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc::unbounded_channel;

use crate::pool::api::migration::{Migration, MigrationOptions, MigrationProgress, MigrationReport, Step};
use crate::pool::machine::Machine;
use crate::pool::machine::Task;
use crate::runtime::call::Output;
use crate::runtime::driver::input::{Command, Progress};
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool, unexpected};
use crate::runtime::key_file::KeyFile;
use crate::runtime::threads::interrupt::{block_briefly, block_on};
use crate::wire::keyring::{Key, KeyChange, Keyring};

brief!(
    /// The keys, primary first. A pool without keys doesn't show the one that it has generated.
    pub async fn keys(&self) -> Result<Vec<Key>, Error> {
        let keys = |machine: &Machine| {
            if machine.has_user_key() { Vec::new() } else { machine.keyring().keys().to_vec() }
        };
        self.0.with_machine(move |machine, _| Ok(keys(machine))).await
    }

    /// Accepts messages encrypted with `key`, too.
    ///
    /// With a `key_file`, this and the other changes of keys wait until they are saved. If that fails, the error is
    /// [`Error::Config`], and nothing has changed.
    pub async fn add_key(&self, key: Key) -> Result<(), Error> {
        self.change_keys(KeyChange::Add(key)).await
    }

    /// Encrypts with `key`, which must have been added.
    pub async fn use_key(&self, key: &Key) -> Result<(), Error> {
        self.change_keys(KeyChange::Use(key.clone())).await
    }

    /// Removes `key`, which must not be the primary key.
    pub async fn remove_key(&self, key: &Key) -> Result<(), Error> {
        self.change_keys(KeyChange::Remove(key.clone())).await
    }

    /// Sets whether a pool with keys refuses unencrypted messages (`incoming`) and encrypts its own (`outgoing`).
    ///
    /// To encrypt a running cluster, finish each step on every node before the next: turn both off and call
    /// [`add_key`](Self::add_key); turn on `outgoing`; turn on `incoming`.
    pub async fn set_gossip_verify(&self, incoming: bool, outgoing: bool) -> Result<(), Error> {
        self.0.with_machine(move |machine, _| machine.set_gossip_verify(incoming, outgoing)).await
    }

    /// Also accepts `label` (at most 255 bytes, empty for none), and uses it towards nodes that use it.
    ///
    /// This is the first step of changing a cluster's label, followed by [`speak_label`](Self::speak_label) and
    /// [`require_label`](Self::require_label). Finish each step on every node before the next. The steps also turn a
    /// bare pool into a label pool and back. Restart Go nodes with the new label after this step, one at a time;
    /// messages to a restarted node may be lost until it has sent one.
    ///
    /// Fails without changing anything if the label is invalid, is in use by another pool, or leaves too little room in
    /// a datagram.
    pub async fn accept_label(&self, label: &[u8]) -> Result<(), Error> {
        self.relabel(Step::Accept, label).await
    }

    /// The second step: sends with `label` and still accepts the old one. Call it with the old label to go back.
    pub async fn speak_label(&self, label: &[u8]) -> Result<(), Error> {
        self.relabel(Step::Speak, label).await
    }

    /// The last step: sends with `label` and accepts no other.
    pub async fn require_label(&self, label: &[u8]) -> Result<(), Error> {
        self.relabel(Step::Require, label).await
    }
);

interruptible!(
    /// Replaces the key on all members without losing messages: [`migrate`](Self::migrate) with the default options.
    ///
    /// Members that don't have `key` receive it encrypted with the old key. If that may have leaked, install the new
    /// key on every member first, and pass [`key.never_sent()`](Key::never_sent).
    pub async fn rotate_key(&self, key: Key, timeout: Duration) -> Result<MigrationReport, Error> {
        self.migrate(Migration::Key(key), MigrationOptions::default(), timeout, None).await
    }
);

impl Pool {
    /// Moves all members to another key, to encryption or to another label, in three steps. Every member, including new
    /// ones, completes a step before the next begins. `progress` runs on this thread whenever a member completes or
    /// blocks a step. Allow a minute or more for hundreds of members.
    ///
    /// [`Error::Migration`] lists the members that are dead, refused or didn't respond in time; `options` can skip
    /// some. The pool keeps working between two steps, and a later call on any member continues from there. Only one
    /// migration runs at a time (`MigrationBusy`).
    ///
    /// Members take part if their `remote_migration` allows it. Their applications must save a new label for the next
    /// start, and a new key unless the pool has a `key_file`; see [`notify_migrated`](crate::Delegate::notify_migrated).
    pub fn migrate(
        &self,
        to: Migration,
        options: MigrationOptions,
        timeout: Duration,
        mut progress: impl FnMut(&MigrationProgress),
    ) -> Result<MigrationReport, Error> {
        let (sender, mut reports) = unbounded_channel();
        let send = Box::new(move |report| _ = sender.send(report));
        block_on(async {
            let mut migration = pin!(self.0.run_migration(to, options, timeout, Some(send)));
            loop {
                tokio::select! {
                    biased;
                    Some(report) = reports.recv() => progress(&report),
                    migrated = &mut migration => return migrated,
                }
            }
        })
    }

    /// Lets the pool move to `key` even if its key file can't be written. The agent needs this for `keys install`.
    #[doc(hidden)]
    pub fn allow_unsaved_key(&self, key: Key) {
        if let Some(file) = self.shared().resources.key_file.load_full() {
            file.allow_unsaved(key);
        }
    }

    /// Saves later changes of the keys in another file, or in none. The agent needs this when it reloads its settings.
    #[doc(hidden)]
    pub fn set_key_file(&self, path: Option<&str>) -> Result<(), Error> {
        let resources = &self.shared().resources;
        let open = |path| KeyFile::open(&resources.key_files, resources.id, path, &Keyring::default());
        resources.key_file.store(path.map(open).transpose()?);
        let saves_keys = path.is_some();
        block_briefly(self.shared().with_machine(move |machine, _| {
            machine.set_saves_keys(saves_keys);
            Ok(())
        }))
    }
}

impl AsyncPool {
    /// Moves all members to another key or label: [`Pool::migrate`].
    pub async fn migrate(
        &self,
        to: Migration,
        options: MigrationOptions,
        timeout: Duration,
        progress: Option<mpsc::Sender<MigrationProgress>>,
    ) -> Result<MigrationReport, Error> {
        self.run_migration(to, options, timeout, progress.map(progress_to)).await
    }

    pub(super) async fn run_migration(
        &self,
        to: Migration,
        options: MigrationOptions,
        timeout: Duration,
        progress: Option<Progress>,
    ) -> Result<MigrationReport, Error> {
        match self.0.run_with_progress(Task::Migrate(to, options), timeout, progress).await? {
            Output::Migrated(report) if report.is_complete() => Ok(report),
            Output::Migrated(report) => Err(Error::Migration(Box::new(report))),
            other => Err(unexpected(&other)),
        }
    }

    async fn change_keys(&self, change: KeyChange) -> Result<(), Error> {
        self.0.request(|reply| Command::ChangeKeys(change, reply)).await?
    }

    async fn relabel(&self, step: Step, label: &[u8]) -> Result<(), Error> {
        let label = Bytes::copy_from_slice(label);
        self.0.request(|reply| Command::Relabel { step, label, reply }).await?
    }
}

/// Sends progress reports to a channel. Dropping its receiver does not cancel the migration.
fn progress_to(sender: mpsc::Sender<MigrationProgress>) -> Progress {
    Box::new(move |report| _ = sender.send(report))
}
