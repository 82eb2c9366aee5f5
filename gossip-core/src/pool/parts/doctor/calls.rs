//! The doctor's checks of requests and reliable messages. A check is left out if there are no calls to judge.

use bytes::Bytes;

use crate::base::ids::TaskId;
use crate::pool::api::diagnosis::{Check, CheckKind, CheckResult, Finding};
use crate::pool::api::request::RequestError;
use crate::pool::api::topics::{CalledMember, TopicReport};
use crate::pool::exchange::Refusal;

/// How many topics or members a check describes.
const LISTED_MAX: usize = 4;

const NO_ANSWER: &str = "it did not answer in time";

#[derive(Debug, Default)]
pub(super) struct CallFacts {
    /// This node's calls to the peer, failing ones first.
    pub(super) own: Vec<CalledMember>,
    pub(super) report: Report,
}

/// The peer's report on its topics.
#[derive(Debug, Default)]
pub(super) enum Report {
    #[default]
    NotAsked,
    Awaited(TaskId),
    Missing(String),
    Arrived(TopicReport),
}

impl Report {
    pub(super) fn of(result: &Result<Bytes, RequestError>) -> Self {
        Self::Missing(match result.as_deref().map(TopicReport::decode) {
            Ok(Some(report)) => return Self::Arrived(report),
            Ok(None) => "its answer is malformed".to_owned(),
            Err(RequestError::NotTaken(Refusal::UnknownTopic | Refusal::NoLinks)) => {
                "it runs an older version".to_owned()
            }
            Err(RequestError::NotTaken(refusal)) => refusal.to_string(),
            Err(_) => NO_ANSWER.to_owned(),
        })
    }
}

impl CallFacts {
    /// Each check, with the finding that follows if it has failed.
    pub(super) fn checks(&self) -> Vec<(Check, Finding)> {
        let mut checks = Vec::new();
        let mut add = |kind, finding, result, detail| {
            checks.push((Check { kind, result, took: None, os_errno: None, detail }, finding));
        };
        if let Some((result, detail)) = self.topics() {
            add(CheckKind::Topics, Finding::TopicTrouble, result, detail);
        }
        if let Some(own) = self.own.first() {
            let result = if own.counts.keep_failing() { CheckResult::Failed } else { CheckResult::Passed };
            add(CheckKind::Calls, Finding::CallsFail, result, list(&self.own));
        }
        if let Report::Arrived(TopicReport { failing, .. }) = &self.report
            && !failing.is_empty()
        {
            add(CheckKind::ItsCalls, Finding::ItsCallsFail, CheckResult::Failed, list(failing));
        }
        checks
    }

    fn topics(&self) -> Option<(CheckResult, String)> {
        match &self.report {
            Report::NotAsked => None,
            Report::Awaited(_) => Some((CheckResult::Unknown, format!("no report: {NO_ANSWER}"))),
            Report::Missing(why) => Some((CheckResult::Unknown, format!("no report: {why}"))),
            Report::Arrived(TopicReport { topics, .. }) => {
                let troubled: Vec<_> = topics.iter().filter(|topic| topic.trouble().is_some()).collect();
                if troubled.is_empty() {
                    (!topics.is_empty()).then(|| (CheckResult::Passed, list(topics)))
                } else {
                    Some((CheckResult::Failed, list(&troubled)))
                }
            }
        }
    }
}

fn list(items: &[impl ToString]) -> String {
    let mut texts: Vec<_> = items.iter().take(LISTED_MAX).map(ToString::to_string).collect();
    if items.len() > LISTED_MAX {
        texts.push(format!("and {} more", items.len() - LISTED_MAX));
    }
    texts.join("; ")
}
