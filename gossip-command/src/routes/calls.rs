//! The commands `request`, which calls a topic of a member, and `call`, which calls the servers of a topic.

use bytes::Bytes;
use gossip_core::internal::pool::api::request::Callee;
use gossip_core::{AsyncPool, Error, MAX_TOPIC_LEN, Recipient, RequestEnd};

use super::control::about;
use super::fields::Fields;
use super::shared::Routes;
use crate::api::limits::REQUEST;
use crate::base::json::Object;
use crate::base::text::{Text, to_base64};
use crate::base::time::{Instant, millis};
use crate::http::messages::{HttpError, HttpResult};

/// The limit of concurrent requests. It leaves connections for other commands.
const RUNNING: usize = 16;
/// The most bytes of replies in one response. In base64 they stay below what the command reads.
const REPLIES_LIMIT: usize = 32 << 20;

type End = RequestEnd<Error>;

impl Routes {
    /// Returns each of the four results. An error means that no request was made.
    pub(super) async fn request(&self, pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
        let (to, topic, data) = (fields.name("to")?, topic_of(fields)?, fields.data("data")?);
        let (timeout, caller) = (fields.timeout(REQUEST)?, fields.with_headers(pool)?);
        let recipient =
            pool.members().find(&to.0).map_or_else(|| Recipient::Text(to.to_string()), Recipient::from);
        let call = async { result_of(caller.request_detailed(recipient, &topic, data, timeout).await) };
        let result = self.timed(call).await?;
        Ok(about(pool).with("to", to).with("topic", topic).and(result))
    }

    /// Like `request`, for one server of a topic. With `all`, it returns a result for each server.
    pub(super) async fn call(&self, pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
        let (topic, data) = (topic_of(fields)?, fields.data("data")?);
        let (timeout, caller) = (fields.timeout(REQUEST)?, fields.with_headers(pool)?);
        let key = fields.0.get::<Text>("key");
        if key.is_none() && fields.0.has_value("key") {
            return Err(fields.wrong("key", "must be text"));
        }
        let to_all = fields.flag("all").ok_or_else(|| fields.wrong("all", "must be true or false"))?;
        if to_all && key.is_some() {
            return Err(HttpError::conflict("key must not be used with all"));
        }
        let call = async {
            if to_all {
                return Ok(
                    Object::new().with("results", rows_of(caller.request_all(&topic, data, timeout).await)?)
                );
            }
            let end = caller.call_service(&topic, key.as_ref().map(|key| &key.0[..]), data, timeout).await;
            let server =
                end.as_ref().ok().and_then(|end| Some(Text::from(end.chosen.as_ref()?.member.name())));
            Ok(Object::new().with("to", server).and(result_of(end)?))
        };
        let result = self.timed(call).await?;
        Ok(about(pool).with("topic", topic).and(result))
    }

    async fn timed(&self, call: impl Future<Output = HttpResult<Object>>) -> HttpResult<Object> {
        let busy = || HttpError::busy(format!("{RUNNING} requests are already running; try again"), 1);
        let (_slot, begun) = (self.running.calls.add_within(RUNNING).ok_or_else(busy)?, Instant::now());
        Ok(call.await?.with("took_ms", millis(begun.elapsed())))
    }
}

fn topic_of(fields: &Fields) -> HttpResult<String> {
    let topic = fields.text("topic")?;
    if topic.len() > MAX_TOPIC_LEN {
        return Err(HttpError::conflict(format!(
            "topic has {} bytes, must have 1 to {MAX_TOPIC_LEN}",
            topic.len()
        )));
    }
    Ok(topic)
}

fn result_of(end: Result<End, Error>) -> HttpResult<Object> {
    match end.map(RequestEnd::into_result) {
        Ok(Ok(reply)) => Ok(replied(&reply)),
        Ok(Err(failed)) => Ok(no_reply(&failed.error, failed.to_string())),
        // The request was invalid, or the pool can't send any.
        Err(error @ (Error::Command(_) | Error::Config(_) | Error::NotStarted)) => Err(error.into()),
        Err(error) => Ok(no_reply(&error, error.to_string())),
    }
}

fn rows_of(ends: Result<Vec<End>, Error>) -> HttpResult<Vec<Object>> {
    let ends = match ends {
        Ok(ends) => ends,
        Err(error) => return Ok(vec![Object::new().with("to", ()).and(result_of(Err(error))?)]),
    };
    let mut room = REPLIES_LIMIT;
    let row = |end: End| {
        let (name, size) = (server_of(&end), end.result.as_ref().map_or(0, Bytes::len));
        let Some(rest) = room.checked_sub(size) else {
            let text = format!(
                "the reply of {name} is left out, because all replies together exceed {} MiB; ask that member alone",
                REPLIES_LIMIT >> 20
            );
            return Ok(Object::new().with("to", name).with("result", "replied").with("error", text));
        };
        room = rest;
        Ok(Object::new().with("to", name).and(result_of(Ok(end))?))
    };
    ends.into_iter().map(row).collect()
}

fn server_of(end: &End) -> Text {
    match (&end.chosen, end.subject.as_ref().and_then(|subject| subject.callee())) {
        (Some(chosen), _) => chosen.member.name().into(),
        (None, Some(Callee::Named(name))) => name.into(),
        (None, Some(Callee::At(address))) => address.to_string().as_str().into(),
        (None, None) => Text::default(),
    }
}

fn replied(reply: &[u8]) -> Object {
    Object::new().with("result", "replied").with("reply_base64", to_base64(reply))
}

fn no_reply(error: &Error, text: String) -> Object {
    let (result, reason) = match error {
        Error::RequestFailed(reason) => ("failed", Some(reason.as_str())),
        Error::RequestNotTaken(refusal) => ("not_taken", Some(refusal.listed().1)),
        _ => ("in_doubt", None),
    };
    Object::new().with("result", result).with("error", text).with_some("reason", reason)
}
