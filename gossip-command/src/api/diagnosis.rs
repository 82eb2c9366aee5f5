//! The results of `explain` and `doctor`. Their durations are in seconds.

use std::time::Duration;

use gossip_core::{Check, Diagnosis, Explanation, NodeName, PoolId, ProbeEnd, StreamPing, UnansweredProbe};
use indexmap::IndexMap;

use super::members::{describe, endpoint};
use crate::base::json::Object;
use crate::base::text::Text;

fn seconds(duration: Option<Duration>) -> Option<f64> {
    duration.map(|duration| duration.as_secs_f64())
}

fn names(names: &[NodeName]) -> Vec<Text> {
    names.iter().map(Text::from).collect()
}

pub(crate) fn explained(pool: PoolId, why: &Explanation, text: &str) -> Object {
    Object::new()
        .with("pool", pool.0)
        .with("member", describe(&why.member))
        .with("is_self", why.is_self)
        .with("since", why.since.as_secs_f64())
        .with("heard", seconds(why.heard))
        .with("acked", seconds(why.acked.map(|acked| acked.ago)))
        .with("rtt", seconds(why.acked.map(|acked| acked.rtt)))
        .with("silence", why.silence.as_ref().map(unanswered))
        .with("accusers", names(&why.accusers))
        .with("dead_in", seconds(why.dead_in))
        .with("more_accusers", why.more_accusers)
        .with("buried_by", why.buried_by.as_ref().map(Text::from))
        .with("refutations", why.refutations.count)
        .with("refuted", seconds(why.refutations.ago))
        .with("path", why.path.name())
        .with("health_score", why.health)
        .with("is_isolated", why.is_isolated)
        .with("observer", Text::from(&why.observer))
        .with("text", text)
        .with("calls_fail", why.calls_fail)
        .with("tcp_fails", why.tcp_fails)
}

fn unanswered(probe: &UnansweredProbe) -> Object {
    let (tcp, tcp_error) = match &probe.stream {
        StreamPing::NotTried => ("not_tried", None),
        StreamPing::Unanswered => ("unanswered", None),
        StreamPing::Answered => ("answered", None),
        StreamPing::Failed(why) => ("failed", Some(why)),
    };
    let (end, late, relayed_by) = match &probe.end {
        ProbeEnd::Running => ("running", None, None),
        ProbeEnd::Late(after) => ("late", Some(*after), None),
        ProbeEnd::Relayed(by) => ("relayed", None, Some(Text::from(by))),
        ProbeEnd::Stream => ("tcp", None, None),
        _ => ("silent", None, None),
    };
    Object::new()
        .with("ago", probe.ago.as_secs_f64())
        .with("patience", probe.patience.as_secs_f64())
        .with("asked", names(&probe.asked))
        .with("nacked", names(&probe.nacked))
        .with("tcp", tcp)
        .with("tcp_error", tcp_error)
        .with("end", end)
        .with("late", seconds(late))
        .with("relayed_by", relayed_by)
}

pub(crate) fn diagnosed(pool: PoolId, found: &Diagnosis, warnings: &[String]) -> Object {
    let findings: IndexMap<_, _> = found.findings.iter().map(|it| (it.name(), found.sentence(*it))).collect();
    Object::new()
        .with("pool", pool.0)
        .with("name", found.target.name.as_ref().map(Text::from))
        .with("address", endpoint(found.target.addr))
        .with("member", found.member.as_ref().map(describe))
        .with("took", found.took.as_secs_f64())
        .with("checks", found.checks.iter().map(checked).collect::<Vec<_>>())
        .with("findings", findings)
        .with("text", found.to_string())
        .with("warnings", warnings)
        .with("healthy", found.is_healthy())
}

fn checked(check: &Check) -> Object {
    Object::new()
        .with("kind", check.kind.name())
        .with("result", check.result.name())
        .with("took", seconds(check.took))
        .with("errno", check.os_errno)
        .with("detail", &check.detail)
}
