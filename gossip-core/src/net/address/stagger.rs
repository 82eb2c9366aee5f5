//! The rule for all alternatives in a lookup: a timeout starts the next attempt, but ends none.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use tokio::time::sleep;

use crate::base::small_map::SmallMap;

/// The head start of an attempt whose alternative gives the same answer: another server or transport.
pub(super) const SAME_ANSWER: Duration = Duration::from_secs(1);

/// The head start of an attempt whose answer is preferred: the pool's own servers, a host name's earlier search
/// domain, or a whole response.
pub(super) const BETTER_ANSWER: Duration = Duration::from_secs(2);

/// The head start of a name in the search list. It only saves queries, because the order decides which answer counts.
const EARLIER_NAME: Duration = Duration::from_millis(200);

pub(super) type Attempt<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// The first success of `attempts`. Each begins when the previous one has failed, or has had its `head_start`.
///
/// If all fail, the error is that of the earliest attempt. But a name [doesn't exist](absent) only if all say so.
pub(super) async fn first_success<T>(head_start: Duration, attempts: Vec<Attempt<'_, T>>) -> io::Result<T> {
    let mut waiting = attempts.into_iter().enumerate();
    let mut running: Vec<_> = waiting.next().into_iter().collect();
    let mut errors = Vec::new();
    while !running.is_empty() {
        tokio::select! {
            biased;
            (index, result) = next_result(&mut running) => match result {
                Ok(found) => return Ok(found),
                Err(error) => errors.push((index, error)),
            },
            () = sleep(head_start), if waiting.len() > 0 => {}
        }
        running.extend(waiting.next());
    }
    Err(most_telling(errors))
}

/// Like [`first_success`], but a result counts only when all earlier attempts have failed with errors that `go_on`.
pub(super) async fn first_in_order<T>(
    attempts: Vec<Attempt<'_, T>>,
    go_on: fn(&io::Error) -> bool,
) -> io::Result<T> {
    let mut waiting = attempts.into_iter().enumerate();
    let mut running: Vec<_> = waiting.next().into_iter().collect();
    let mut ended = SmallMap::new();
    let mut errors = Vec::new();
    while !running.is_empty() {
        tokio::select! {
            biased;
            (index, result) = next_result(&mut running) => drop(ended.insert(index, result)),
            () = sleep(EARLIER_NAME), if waiting.len() > 0 => {}
        }
        while let Some(result) = ended.remove(&errors.len()) {
            match result {
                Err(error) if go_on(&error) => errors.push((errors.len(), error)),
                result => return result,
            }
        }
        if ended.values().all(|result| result.as_ref().is_err_and(go_on)) {
            running.extend(waiting.next());
        }
    }
    Err(most_telling(errors))
}

fn most_telling(errors: Vec<(usize, io::Error)>) -> io::Error {
    let first = errors.into_iter().min_by_key(|(index, error)| (is_absent(error), *index));
    first.map_or_else(|| absent(NO_HOST), |(_, error)| error)
}

/// Waits until an attempt has ended, and removes it.
async fn next_result<T>(running: &mut Vec<(usize, Attempt<'_, T>)>) -> (usize, io::Result<T>) {
    poll_fn(|context| {
        for place in 0..running.len() {
            if let Poll::Ready(result) = running[place].1.as_mut().poll(context) {
                return Poll::Ready((running.remove(place).0, result));
            }
        }
        Poll::Pending
    })
    .await
}

pub(super) const NO_HOST: &str = "no such host";

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Absent(&'static str);

/// The error for a name that has no such record. Unlike other errors, it is an answer.
pub(super) fn absent(text: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, Absent(text))
}

pub(super) fn is_absent(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Absent>())
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unknown(String);

/// The error for a server that says that it can't find out whether a name exists.
pub(super) fn unknown(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Unknown(text))
}

pub(super) fn is_unknown(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Unknown>())
}
