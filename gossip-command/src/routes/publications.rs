//! The commands `publish` and `subscribe`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use gossip_core::{AsyncPool, Error, Event, Events, Subjects, Subscription};
use indexmap::IndexMap;
use serde::Serialize;
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;
use tokio::time::timeout;

use super::control::about;
use super::fields::Fields;
use super::shared::Routes;
use crate::api::limits::PUBLISH;
use crate::api::{JSON_LINES, NO_SUBJECT};
use crate::base::json::{Object, to_line, write_line};
use crate::base::tasks::Slot;
use crate::base::text::{Text, from_base64, to_base64};
use crate::base::time::now;
use crate::http::messages::{Content, HttpError, HttpResult, PIECE, Response, StreamKind};

/// The limit of concurrent calls of `publish`, and that of subscriptions. Each subscription may queue 4 MiB.
const RUNNING: usize = 16;
/// After this time without an event, an empty line tells the client that the agent still runs.
const HEARTBEAT: Duration = Duration::from_secs(1);

struct Subscriber {
    events: Arc<Events>,
    _subscription: Subscription,
    _slot: Slot,
}

#[derive(Serialize)]
struct PublicationLine<'a> {
    time: &'a str,
    event: &'a str,
    pool: u8,
    subject: &'a str,
    sender: Text,
    headers: IndexMap<&'a str, &'a str>,
    size: usize,
    data_base64: String,
}

impl Routes {
    /// Returns once the publication is in the pool's log.
    ///
    /// Only the first item may wait or fail, so an error means that none was sent.
    pub(super) async fn publish(&self, pool: &AsyncPool, fields: &Fields) -> HttpResult<Object> {
        let (subject, data, publisher) =
            (subject_of(fields)?, fields.data("data")?, fields.with_headers(pool)?);
        let (limit, more) = (fields.timeout(PUBLISH)?, further_items(fields)?);
        let busy = || HttpError::busy(format!("{RUNNING} publications are already waiting; try again"), 1);
        let _slot = self.running.publications.add_within(RUNNING).ok_or_else(busy)?;
        match publisher.publish(&subject, &data, limit).await {
            Err(Error::Timeout(_)) => {
                return Err(HttpError::conflict(format!(
                    "nothing was published within {} s: the agent is still joining, or waits for slow subscribers",
                    limit.as_secs_f64()
                )));
            }
            published => published?,
        }
        let (mut count, mut bytes) = (1, data.len());
        for data in &more {
            if publisher.publish(&subject, data, Duration::ZERO).await.is_err() {
                break;
            }
            (count, bytes) = (count + 1, bytes + data.len());
            // These calls never wait, and other requests need their turn.
            consume_budget().await;
        }
        let answer = about(pool).with("subject", subject).with("bytes", bytes);
        Ok(answer.with_some("count", fields.0.has("more").then_some(count)))
    }

    /// The events as lines of JSON.
    pub(super) async fn subscribe(&self, pool: &AsyncPool, fields: &Fields) -> HttpResult<Response> {
        let subject = subject_of(fields)?;
        let is_prefix =
            fields.flag("prefix").ok_or_else(|| HttpError::conflict("prefix must be true or false"))?;
        let busy = || HttpError::busy(format!("{RUNNING} clients have already subscribed"), 5);
        let _slot = self.running.subscriptions.add_within(RUNNING).ok_or_else(busy)?;
        // The capacity doesn't apply to a subscription, which `subscription_queue_size` limits.
        let events = Events::new(1);
        let subjects = if is_prefix { Subjects::Prefix(&subject) } else { Subjects::Exact(&subject) };
        let _subscription = pool.subscribe_to(subjects, &events, 0).await?;
        let first = Object::new().with("time", now()).with("event", "subscribed").with("pool", pool.id().0);
        let first = to_line(&first.with("subject", subject).with("prefix", is_prefix));
        let later = stream::unfold(Subscriber { events, _subscription, _slot }, async |subscriber| {
            Some((subscriber.next_lines().await?, subscriber))
        });
        let pieces = stream::iter([first.into()]).chain(later).boxed_local();
        Ok(Response::new(JSON_LINES, Content::Stream(pieces, StreamKind::Subscription)))
    }
}

/// The library checks its length and its characters.
fn subject_of(fields: &Fields) -> HttpResult<String> {
    let subject = fields.0.get::<Text>("subject").ok_or_else(|| HttpError::conflict(NO_SUBJECT))?;
    String::from_utf8(subject.0).map_err(|_| HttpError::conflict("the subject is not UTF-8"))
}

fn further_items(fields: &Fields) -> HttpResult<Vec<Vec<u8>>> {
    let items = if fields.0.has("more") { fields.0.get::<Vec<Text>>("more") } else { Some(Vec::new()) };
    let items = items.ok_or_else(|| HttpError::conflict("more must be a list of data in base64"))?;
    let decoded: Option<_> = items.into_iter().map(|item| from_base64(item.0)).collect();
    decoded.ok_or_else(|| HttpError::conflict("more is not base64"))
}

impl Subscriber {
    /// About one piece of events. The others stay in the subscription, which is bounded and reports losses.
    async fn next_lines(&self) -> Option<Bytes> {
        // A fast reader never makes the writer wait, and other requests need their turn.
        yield_now().await;
        let Ok(first) = timeout(HEARTBEAT, self.events.next()).await else {
            return Some(Bytes::from_static(b"\n"));
        };
        let (time, mut lines) = (now(), Vec::new());
        write_event(&mut lines, &time, &first.ok()?);
        // They are taken one at a time, because each may have 1 MiB.
        while lines.len() < PIECE
            && let Ok(event) = self.events.take_one(Some(Duration::ZERO))
        {
            write_event(&mut lines, &time, &event);
        }
        Some(lines.into())
    }
}

fn write_event(lines: &mut Vec<u8>, time: &str, event: &Event) {
    match event {
        Event::Published { source, publication } => {
            let line = PublicationLine {
                time,
                event: "publication",
                pool: source.pool.0,
                subject: publication.subject(),
                sender: publication.sender().as_bytes().into(),
                headers: publication.headers().into_iter().collect(),
                size: publication.data().len(),
                data_base64: to_base64(publication.data()),
            };
            write_line(lines, &line);
        }
        Event::PublicationsLost { source } => {
            let line = Object::new().with("time", time).with("event", "publications_lost");
            write_line(lines, &line.with("pool", source.pool.0));
        }
        // Clients ignore an empty line, but an empty piece would end the stream.
        _ => lines.push(b'\n'),
    }
}
