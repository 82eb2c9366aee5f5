//! Rotates the key of a pool, and of all pools that use the same key file. It blocks.

use std::collections::BTreeSet;

use gossip_core::{
    Error, Gossip, Key, Migration, MigrationOptions, MigrationReport, Pool, Step, StepRefusal, Trouble,
};

use super::fields::Fields;
use super::key_files::KeyFiles;
use crate::api::LOST_MEMBERS_HINT;
use crate::api::limits::ROTATION;
use crate::base::json::Object;
use crate::base::random::random_bytes;
use crate::base::text::{Text, listed};
use crate::base::time::Instant;
use crate::config::keys::fingerprint;
use crate::http::messages::{HttpError, HttpResult};

/// Each action, and whether it sends the key. Those with `_until` behave like the others. They exist so that an older
/// agent refuses them, because it would ignore the field `until`.
pub(super) const ACTIONS: [(&str, bool); 4] =
    [("rotate", true), ("rotate_held", false), ("rotate_until", true), ("rotate_held_until", false)];

const MANUAL: &str = "change that key by hand: gossip keys install, use, remove";
const READ_ONLY: &str = "for a read-only key file, first run gossip keys install on that agent, or see operations/key-rotation.md in the manual";
const SHUT_OUT: &str = "install the key on your own members (gossip keys install), and then reload any workers; use \
                        --shut-out to exclude the others";

/// The named pool comes first. The command need not name one if all pools share a key file.
pub(super) fn concerned_pools(
    node: &Gossip,
    files: &KeyFiles,
    named: HttpResult<Pool>,
    fields: &Fields,
) -> HttpResult<Vec<Pool>> {
    let all = node.pools();
    let first = match named {
        Ok(pool) => pool,
        Err(error) => {
            let stands_for_all =
                |pool: &&Pool| !fields.0.has_value("pool") && files.sharing(pool.id()).len() + 1 == all.len();
            all.first().filter(stands_for_all).ok_or(error)?.clone()
        }
    };
    let others = files.sharing(first.id()).into_iter().filter_map(|id| node.pool(id));
    Ok([first].into_iter().chain(others).collect())
}

pub(super) fn given_key(fields: &Fields) -> HttpResult<Key> {
    Key::new(&fields.data("key")?).map_err(|error| HttpError::conflict(error.to_string()))
}

pub(super) fn rotate(
    pools: &[Pool],
    files: &KeyFiles,
    fields: &Fields,
    sends_key: bool,
) -> HttpResult<Object> {
    let (timeout, last) = (fields.timeout(ROTATION)?, last_step(fields)?);
    let key = new_key(pools, files, fields, sends_key)?;
    let mut marked = if sends_key { key.clone() } else { key.clone().never_sent() };
    if fields.0.is_true("without_crashed") {
        marked = marked.without_crashed();
    }
    let (by_hand, without_lost) = (fields.0.is_true("by_hand"), fields.0.is_true("without_lost"));
    let (begun, mut reports, mut to_do) = (Instant::now(), Vec::new(), None);
    // All pools finish a step before any starts the next, because the shared file must be valid for all of them.
    for until in Step::ALL.into_iter().filter(|step| *step == last || (*step < last && pools.len() > 1)) {
        reports.clear();
        for pool in pools {
            let options = MigrationOptions { until, by_hand, without_lost };
            let left = timeout.saturating_sub(begun.elapsed());
            let result = pool.migrate(Migration::Key(marked.clone()), options, left, |_| {});
            to_do = files.follow(pool, Some(&key))?;
            match result {
                Ok(report) if report.is_complete() => reports.push((pool, report)),
                Ok(report) => return Err(blocked(pool, &report, sends_key)),
                Err(Error::Migration(report)) => return Err(blocked(pool, &report, sends_key)),
                Err(error) => return Err(error.into()),
            }
        }
    }
    let behind = LeftBehind::of(&reports)?;
    let lines =
        reports.iter().map(|(pool, report)| format!("pool {}: {report}", pool.id())).chain(behind.lines());
    Ok(Object::new()
        .with("new", fingerprint(&key))
        .with("text", lines.collect::<Vec<_>>().join("\n"))
        .with("file", files.file(pools[0].id()).as_deref().map(Text::from))
        .with("to_do", to_do)
        .with("skipped", behind.skipped)
        .with("hosts_missing", behind.hosts_missing)
        .with("seeds_unresolved", behind.seeds_unresolved))
}

fn last_step(fields: &Fields) -> HttpResult<Step> {
    if !fields.0.has("until") {
        return Ok(Step::Require);
    }
    let found = Step::ALL.into_iter().find(|step| fields.0.get("until") == Some(step.name()));
    found.ok_or_else(|| fields.wrong("until", &format!("must be one of {}", listed(Step::ALL))))
}

fn new_key(pools: &[Pool], files: &KeyFiles, fields: &Fields, sends_key: bool) -> HttpResult<Key> {
    let id = pools[0].id();
    let old = pools[0].keys()?.first().cloned();
    let old =
        old.ok_or_else(|| HttpError::conflict(format!("pool {id} has no keys: nothing is encrypted")))?;
    if fields.0.has("key") {
        return given_key(fields);
    }
    if !sends_key {
        // The key of an unfinished rotation isn't safe, because it may have been sent.
        let text = "give the file with the new key, which every member must have; see: gossip keys install";
        return Err(HttpError::conflict(text));
    }
    if let Some(unfinished) = pools.iter().find_map(|pool| files.unfinished(pool)) {
        return Ok(unfinished);
    }
    let key = Key::new(&random_bytes(old.as_bytes().len())?)
        .map_err(|error| HttpError::conflict(error.to_string()))?;
    files.announce(id, &key).map_err(|why| {
        let source = files.file(id).map_or_else(|| "its configuration".to_owned(), |file| file.display().to_string());
        HttpError::conflict(format!(
            "this agent cannot save a new key: {source}: {why}; create it yourself: gossip keys generate > new.key, \
             then gossip keys rotate new.key"
        ))
    })?;
    Ok(key)
}

/// The error of a rotation, with remedies for the members that block it.
fn blocked(pool: &Pool, report: &MigrationReport, sends_key: bool) -> HttpError {
    let hint = |trouble: &Trouble| match trouble {
        Trouble::Lost => Some(LOST_MEMBERS_HINT),
        Trouble::Manual => Some(MANUAL),
        Trouble::Refused(StepRefusal::KeyFile) => Some(READ_ONLY),
        Trouble::Refused(_) if !sends_key => Some(SHUT_OUT),
        _ => None,
    };
    let hints: BTreeSet<_> = report.missing.iter().filter_map(|missing| hint(&missing.trouble)).collect();
    let hints: String = hints.into_iter().map(|hint| format!("; {hint}")).collect();
    HttpError::conflict(format!("pool {}: migration of the {report}{hints}", pool.id()))
}

/// The members and hosts that a successful rotation has left on the old key.
#[derive(Default)]
struct LeftBehind {
    skipped: BTreeSet<Text>,
    hosts_missing: BTreeSet<String>,
    seeds_unresolved: u64,
}

impl LeftBehind {
    /// A report lacks the members that were lost before this node started, so the pools add them.
    fn of(reports: &[(&Pool, MigrationReport)]) -> Result<Self, Error> {
        let mut behind = Self::default();
        for (pool, report) in reports {
            let ((hosts, lost), own_host) = (pool.absent()?, pool.local_node()?.addr().ip());
            let names =
                report.by_hand.iter().chain(&report.lost).chain(lost.iter().map(|member| member.name()));
            behind.skipped.extend(names.map(Text::from));
            // A command names its own host if no worker runs there, but it has saved the key in that host's file.
            let hosts =
                hosts.into_iter().filter(|host| *host != own_host || pool.config().key_file.is_empty());
            behind.hosts_missing.extend(hosts.map(|host| host.to_string()));
            behind.seeds_unresolved = behind.seeds_unresolved.max(pool.stats()?.machine.seeds_unresolved);
        }
        Ok(behind)
    }

    /// Each kind with its remedy.
    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.skipped.is_empty() {
            lines.push(format!(
                "these members were skipped, and still use the old key: {}",
                listed(&self.skipped)
            ));
            lines.push("  give the new key to those that you want to keep, and restart them".to_owned());
        }
        if !self.hosts_missing.is_empty() {
            let hosts = listed(&self.hosts_missing);
            lines.push(format!("no worker runs on these seed hosts, so they lack the new key: {hosts}"));
            lines.push("  copy the key file to them before their workers start".to_owned());
        }
        if self.seeds_unresolved > 0 {
            let count = self.seeds_unresolved;
            lines.push(format!("{count} of the seeds did not resolve, so their hosts may lack the new key"));
            lines.push("  check the names, and copy the key file to any host that was absent".to_owned());
        }
        lines
    }
}
