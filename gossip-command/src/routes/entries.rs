//! The routes that list the shared map: a page of previews, or a stream with whole values.

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use gossip_core::{AsyncPool, MapEntry, MapView};
use hyper::Method;
use serde::Serialize;
use tokio::task::yield_now;

use super::reading::is_number;
use super::shared::Routes;
use crate::api::JSON_LINES;
use crate::api::map::{EntryRow, FORMAT_VERSION, INCOMPLETE, PAGE_MAX, STREAM_MAX, StreamHead};
use crate::base::json::{Object, to_line, write_line};
use crate::base::tasks::Slot;
use crate::base::text::{Text, to_base64};
use crate::base::threads::on_thread;
use crate::http::messages::{Content, HttpError, HttpResult, PIECE, Request, Response, StreamKind};

/// The entries of a page, unless the query has a limit.
const PAGE: usize = 100;
/// The limit of concurrent readers of `/map.jsonl` with the token, and that of others. Each keeps replaced entries alive.
const READERS: usize = 4;

/// The entries with a prefix at one moment. It shares them with the map.
struct Selection {
    pool: AsyncPool,
    map: MapView,
    prefix: String,
    total: usize,
}

#[derive(Serialize)]
struct Line {
    version: u64,
    pool: u8,
    #[serde(flatten)]
    row: EntryRow,
    value_base64: Option<String>,
}

struct Lines {
    selection: Selection,
    with_values: bool,
    /// It reaches 0 at the latest with the last entry, because the selection never changes.
    remaining: usize,
    /// The entry at which the previous piece was full.
    last: Option<MapEntry>,
    _slots: [Slot; 2],
}

impl Routes {
    pub(super) async fn map_page(&self, request: &Request, with_values: bool) -> HttpResult<Object> {
        let pool = self.map_pool(request)?;
        let (start, limit) =
            (number(request, "start", 0, STREAM_MAX)?, number(request, "limit", PAGE, PAGE_MAX)?);
        let Selection { pool, map, prefix, total } = self.select(pool, request).await?;
        let page =
            Object::new().with("pool", pool.id().0).with("total", total).with("complete", map.is_complete());
        let rows = self.walk(move || {
            let entries = map.entries(&prefix).skip(start).take(limit);
            entries.map(|entry| EntryRow::of(entry, &pool, with_values)).collect::<Vec<_>>()
        });
        Ok(page.with("values", with_values).with("entries", rows.await?))
    }

    async fn select(&self, pool: &AsyncPool, request: &Request) -> HttpResult<Selection> {
        let prefix = request.parameter("prefix").map_or(Some(""), Text::as_str);
        let prefix = prefix
            .ok_or_else(|| HttpError::bad_request("the prefix is invalid: it is not UTF-8"))?
            .to_owned();
        let map = pool.map().map_err(|error| HttpError::busy(error.to_string(), 5))?;
        let selection = Selection { pool: pool.clone(), total: map.len(), map, prefix };
        if selection.prefix.is_empty() {
            return Ok(selection);
        }
        self.walk(|| Selection { total: selection.map.entries(&selection.prefix).count(), ..selection }).await
    }

    /// A walk through a large map would hold up the other requests, so it gets a thread. One runs at a time.
    async fn walk<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> HttpResult<T> {
        let _turn = self.running.walk.lock().await;
        Ok(on_thread(work).await?)
    }

    /// A line that counts the entries, and a line for each. The lines are made as they are read.
    pub(super) async fn map_stream(&self, request: &Request, with_values: bool) -> HttpResult<Response> {
        let pool = self.map_pool(request)?;
        if request.method == Method::HEAD {
            return Ok(Response::without_length(JSON_LINES));
        }
        let slot = if with_values { &self.running.dumps } else { &self.running.listings }.add_within(READERS);
        let busy = || HttpError::busy(format!("{READERS} clients are already reading the map; try again"), 1);
        let _slots = [slot.ok_or_else(busy)?, self.running.before_leave.add()];
        let limit = number(request, "limit", STREAM_MAX, STREAM_MAX)?;
        let selection = self.select(pool, request).await?;
        let (total, complete) = (selection.total, selection.map.is_complete());
        if flag(request, "complete")? && !complete {
            return Err(HttpError::busy(INCOMPLETE, 5));
        }
        let head =
            StreamHead { pool: pool.id().0, count: total.min(limit), total, complete, values: with_values };
        let lines = Lines { selection, with_values, remaining: head.count, last: None, _slots };
        let pieces = stream::unfold(lines, async |mut lines| {
            // A fast reader never makes the writer wait, and other requests need their turn.
            yield_now().await;
            Some((lines.next_piece()?, lines))
        });
        let pieces = stream::iter([to_line(&head).into()]).chain(pieces).boxed_local();
        Ok(Response::new(JSON_LINES, Content::Stream(pieces, StreamKind::Finite)))
    }

    /// The query may leave out the pool if only one has a map.
    fn map_pool(&self, request: &Request) -> HttpResult<&AsyncPool> {
        let mut candidates: Vec<_> =
            self.view.pools().filter(|view| view.pool.config().map_size > 0).collect();
        if candidates.is_empty() {
            candidates.extend(self.view.pools().take(1));
        }
        let pool = &self.chosen_pool(request, candidates)?.pool;
        require_map(pool).map(|()| pool)
    }
}

pub(super) fn require_map(pool: &AsyncPool) -> HttpResult<()> {
    if pool.config().map_size > 0 {
        return Ok(());
    }
    let id = pool.id();
    Err(HttpError::not_found(format!(
        "pool {id} has no map; set map_size in the agent's configuration of the pool"
    )))
}

impl Lines {
    fn next_piece(&mut self) -> Option<Bytes> {
        let (Selection { pool, map, prefix, .. }, before) = (&self.selection, self.last.take());
        let entries: &mut dyn Iterator<Item = &MapEntry> = match &before {
            Some(before) => &mut map.entries_after(prefix, before),
            None => &mut map.entries(prefix),
        };
        let mut piece = Vec::new();
        for entry in entries.take(self.remaining) {
            let row = EntryRow::of(entry, pool, self.with_values);
            let value_base64 = self.with_values.then(|| to_base64(entry.value()));
            write_line(&mut piece, &Line { version: FORMAT_VERSION, pool: pool.id().0, row, value_base64 });
            self.remaining -= 1;
            if piece.len() >= PIECE {
                self.last = Some(entry.clone());
                break;
            }
        }
        (!piece.is_empty()).then(|| piece.into())
    }
}

fn number(request: &Request, name: &str, default: usize, most: usize) -> HttpResult<usize> {
    let Some(text) = request.parameter(name) else { return Ok(default) };
    let number = text.as_str().filter(|text| is_number(text, 10)).and_then(|text| text.parse().ok());
    let wrong = || HttpError::bad_request(format!("{name} must be a number from 0 to {most}"));
    number.filter(|number| *number <= most).ok_or_else(wrong)
}

fn flag(request: &Request, name: &str) -> HttpResult<bool> {
    let flag = request.parameter(name).map_or(Some(false), |text| text.as_str()?.parse().ok());
    flag.ok_or_else(|| HttpError::bad_request(format!("{name} must be true or false")))
}
