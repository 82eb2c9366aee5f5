//! The command `keys`, which lists and changes the keys of a pool.

use std::sync::Arc;

use gossip_core::{Error, Key, Pool};

use super::fields::Fields;
use super::key_files::KeyFiles;
use super::rotation::{self, ACTIONS};
use super::shared::Routes;
use crate::base::json::Object;
use crate::base::text::{listed, quoted};
use crate::base::threads::on_thread;
use crate::config::keys::fingerprint;
use crate::http::messages::{HttpError, HttpResult};

/// The least characters of a fingerprint that identify a key.
const PREFIX: usize = 4;

impl Routes {
    pub(super) async fn keys(&self, fields: Fields) -> HttpResult<Object> {
        let action = if fields.0.has("action") { fields.0.shown("action") } else { "list".to_owned() };
        let (files, node) = (Arc::clone(&self.key_files), self.view.node.clone());
        let named = self.named_pool(&fields).map(|view| view.pool.to_blocking());
        if let Some((_, sends_key)) = ACTIONS.into_iter().find(|(name, _)| *name == action) {
            let rotate = move || {
                let pools = rotation::concerned_pools(&node, &files, named, &fields)?;
                let result = rotation::rotate(&pools, &files, &fields, sends_key)?;
                Ok(keyring(&pools[0])?.and(result))
            };
            return on_thread(rotate).await?;
        }
        let pool = named?;
        let id = pool.id();
        let answer = on_thread(move || change(&pool, &files, &action, &fields)).await??;
        if let Some(to_do) = answer.get::<String>("to_do") {
            self.view.bus.log("warning", format!("pool {id} has other keys: {to_do}"));
        }
        Ok(answer)
    }
}

fn change(pool: &Pool, files: &KeyFiles, action: &str, fields: &Fields) -> HttpResult<Object> {
    match action {
        "list" => return keyring(pool),
        "install" => {
            let key = rotation::given_key(fields)?;
            files.allow_unsaved(pool, &key);
            pool.add_key(key)?;
        }
        "use" => {
            let key = key_with_fingerprint(pool, fields)?;
            files.allow_unsaved(pool, &key);
            pool.use_key(&key)?;
        }
        "remove" => {
            let key = key_with_fingerprint(pool, fields)?;
            files.allow_unsaved(pool, pool.keys()?.first().ok_or(Error::Closed)?);
            pool.remove_key(&key)?;
        }
        _ => {
            let rotations = listed(ACTIONS.map(|(name, _)| name));
            return Err(fields.wrong("action", &format!("must be list, install, use, remove, {rotations}")));
        }
    }
    files.note_saved(pool)?;
    Ok(keyring(pool)?.with("to_do", files.to_do(pool)?))
}

fn keyring(pool: &Pool) -> HttpResult<Object> {
    let row = |(index, key): (usize, &Key)| {
        let row = Object::new().with("fingerprint", fingerprint(key));
        row.with("bits", key.as_bytes().len() * 8).with("primary", index == 0)
    };
    Ok(Object::new()
        .with("pool", pool.id().0)
        .with("keys", pool.keys()?.iter().enumerate().map(row).collect::<Vec<_>>()))
}

fn key_with_fingerprint(pool: &Pool, fields: &Fields) -> HttpResult<Key> {
    let wanted = fields.text("fingerprint")?.to_lowercase();
    if wanted.len() < PREFIX {
        return Err(fields.wrong("fingerprint", &format!("must have {PREFIX} characters or more")));
    }
    let mut found = pool.keys()?;
    found.retain(|key| fingerprint(key).starts_with(&wanted));
    let count = match &found[..] {
        [only] => return Ok(only.clone()),
        [] => "no".to_owned(),
        several => several.len().to_string(),
    };
    let (id, wanted) = (pool.id(), quoted(wanted));
    Err(HttpError::conflict(format!(
        "{count} keys of pool {id} match the fingerprint {wanted}; see: gossip keys list"
    )))
}
