//! The routes that show the state of the node.

use std::rc::Rc;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use hyper::Method;
use serde::Serialize;

use super::fields::Fields;
use super::shared::Routes;
use crate::api::JSON;
use crate::api::members::Snapshot;
use crate::base::json::{Object, write_line};
use crate::base::text::{Text, listed};
use crate::base::time::now;
use crate::http::messages::{Content, HttpError, HttpResult, PLAIN_TEXT, Request, Response, StreamKind};
use crate::state::pool::{NoAnswer, PoolView};

/// The limit of concurrent followers of `/events`.
const FOLLOWERS: usize = 64;

impl Routes {
    pub(super) fn health(&self) -> HttpResult<Response> {
        if self.view.is_running() {
            Ok(Response::whole(PLAIN_TEXT, "ok\n"))
        } else {
            Err(HttpError::unavailable("closed"))
        }
    }

    pub(super) async fn readiness(&self) -> HttpResult<Response> {
        self.view
            .readiness_problem()
            .await
            .map_or_else(|| self.health(), |problem| Err(HttpError::unavailable(problem)))
    }

    pub(super) async fn metrics(&self) -> Response {
        let text = self.view.node.to_async().metrics().await + &(self.program.own_metrics)();
        Response::whole("text/plain; version=0.0.4; charset=utf-8", text)
    }

    async fn snapshot(&self) -> HttpResult<Snapshot> {
        self.view.snapshot().await.map_err(|error| HttpError::unavailable(error.to_string()))
    }

    pub(super) async fn members(&self) -> HttpResult<Response> {
        Ok(Response::json(&self.snapshot().await?))
    }

    /// A snapshot, and then every event. It ends when the client doesn't keep up, which then has to reconnect.
    pub(super) async fn events(&self) -> HttpResult<Response> {
        let slot = self.view.bus.followers.add_within(FOLLOWERS);
        let slot =
            slot.ok_or_else(|| HttpError::busy(format!("{FOLLOWERS} clients already follow the events"), 5))?;
        let first = message("retry: 1000\n", "snapshot", &self.snapshot().await?);
        let later = stream::unfold(self.view.bus.follow(slot), async |mut follower| {
            let event = follower.next().await?;
            Some((message("", &event.shown("event"), &*event), follower))
        });
        let pieces = stream::iter([first]).chain(later).boxed_local();
        Ok(Response::new("text/event-stream; charset=utf-8", Content::Stream(pieces, StreamKind::Events)))
    }

    pub(super) async fn explanation(&self, request: &Request) -> HttpResult<Response> {
        let id = request.parameter("pool").and_then(Text::as_str).filter(|id| is_number(id, 3));
        let id = id.and_then(|id| id.parse().ok());
        let id = id.ok_or_else(|| {
            HttpError::bad_request("pool and member are required: /explain?pool=ID&to=NAME")
        })?;
        let name = request.parameter("to").cloned().unwrap_or_default();
        let (_, text) = self.known_pool(id)?.explain(&name).await.map_err(not_found)?;
        Ok(Response::json(
            &Object::new().with("time", now()).with("pool", id).with("name", name).with("text", text),
        ))
    }

    /// Runs the doctor for a listed member. Other addresses are refused.
    pub(super) async fn examine(&self, fields: &Fields) -> HttpResult<Response> {
        let (Some(id), Some(name)) = (fields.0.get::<u64>("pool"), fields.0.get::<Text>("to")) else {
            return Err(HttpError::bad_request(
                "the fields pool (a number) and to (the name of a member) are required",
            ));
        };
        let target = self.known_pool(id)?.target(&name).await.map_err(not_found)?;
        self.command("doctor", Fields(Object::new().with("pool", id).with("to", target))).await
    }

    fn known_pool(&self, id: u64) -> HttpResult<&Rc<PoolView>> {
        let ids = || listed(self.view.pools().map(|view| view.id()));
        self.view
            .pool(id)
            .ok_or_else(|| HttpError::not_found(format!("there is no pool {id}; there are {}", ids())))
    }

    /// Asks the members for their topics.
    pub(super) async fn topics(&self, request: &Request) -> HttpResult<Response> {
        let view = self.chosen_pool(request, self.view.pools().collect())?;
        if request.method == Method::HEAD {
            return Ok(Response::without_length(JSON));
        }
        let table = view.survey.table().await.ok_or_else(|| HttpError::unavailable("it is shutting down"))?;
        Ok(Response::json(&*table))
    }

    /// The pool that the query names. It may be left out if there is only one candidate.
    pub(super) fn chosen_pool<'a>(
        &'a self,
        request: &Request,
        mut candidates: Vec<&'a Rc<PoolView>>,
    ) -> HttpResult<&'a Rc<PoolView>> {
        if let Some(id) = request.parameter("pool").filter(|id| !id.is_empty()) {
            candidates = self.view.pools().filter(|view| *id == *view.id().to_string()).collect();
        }
        match candidates[..] {
            [only] => return Ok(only),
            [] => candidates.extend(self.view.pools()),
            _ => {}
        }
        Err(HttpError::not_found(format!(
            "choose one of these pools: {}",
            listed(candidates.iter().map(|it| it.id()))
        )))
    }
}

pub(super) fn is_number(text: &str, digits_max: usize) -> bool {
    (1..=digits_max).contains(&text.len()) && text.bytes().all(|digit| digit.is_ascii_digit())
}

fn not_found(why: NoAnswer) -> HttpError {
    match why {
        NoAnswer::Unknown(text) => HttpError::not_found(text),
        NoAnswer::Failed(error) => HttpError::unavailable(error.to_string()),
    }
}

/// A server-sent event.
fn message(before: &str, kind: &str, data: &impl Serialize) -> Bytes {
    let mut message = format!("{before}event: {kind}\ndata: ").into_bytes();
    write_line(&mut message, data);
    message.push(b'\n');
    message.into()
}
