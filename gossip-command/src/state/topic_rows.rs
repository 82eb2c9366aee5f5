//! Turns the members' reports into the rows of `gossip topics`.

use std::collections::{BTreeMap, BTreeSet};

use gossip_core::{CallCounts, NodeName, ServedTopic, TopicReport, TopicTrouble};

use crate::api::topics::TopicRow;
use crate::base::text::{Text, listed};
use crate::base::time::{millis, rounded};

/// The order of the rows, among the troubled ones and among the others.
const STATES: [&str; 8] = ["stuck", "failing", "late", "overloaded", "calls_fail", "slow", "ok", "unknown"];
/// A topic is slow if it needs so many times as long as on the median member, so much longer, in so many replies.
const SLOW_FACTOR: f64 = 5.0;
const SLOW_MS: f64 = 50.0;
const SLOW_REPLIES: u64 = 3;
/// How many callers a reason names.
const CALLERS: usize = 3;

pub(super) enum Answer {
    Report(TopicReport),
    /// The member is a Go node.
    Unsupported,
    /// Why there is no report.
    Missing(String),
}

/// The troubled rows come first.
pub(super) fn rows(answers: &[(NodeName, Answer)]) -> Vec<TopicRow> {
    let mut rows = Vec::new();
    let mut complaints = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (member, answer) in answers {
        match answer {
            Answer::Report(report) => {
                rows.extend(report.topics.iter().map(|topic| served(member, topic)));
                for calls in &report.failing {
                    complaints.entry((&calls.member, &calls.topic)).or_default().insert(member, calls.counts);
                }
            }
            Answer::Unsupported => {
                rows.push(TopicRow { troubled: false, ..row(member, None, "unknown", Some("a Go node")) });
            }
            Answer::Missing(reason) => rows.push(row(member, None, "unknown", Some(reason))),
        }
    }
    let explained: BTreeSet<_> =
        rows.iter().filter(|row| row.troubled).map(|row| (row.member.clone(), row.topic.clone())).collect();
    mark_slow(&mut rows);
    for ((member, topic), callers) in complaints {
        if ![Some(topic.clone()), None].into_iter().any(|topic| explained.contains(&(member.into(), topic))) {
            rows.push(complaint(member, topic, &callers));
        }
    }
    rows.sort_by_cached_key(|row| {
        let rank = STATES.iter().position(|state| *state == row.state);
        (!row.troubled, rank, row.topic.clone().unwrap_or_default(), row.member.clone())
    });
    rows
}

fn row(member: &NodeName, topic: Option<&str>, state: &str, reason: Option<&str>) -> TopicRow {
    TopicRow {
        member: member.into(),
        topic: topic.map(str::to_owned),
        state: state.to_owned(),
        troubled: state != "ok",
        reason: reason.map(Text::from),
        ..TopicRow::default()
    }
}

fn ended(counts: CallCounts) -> u64 {
    [counts.replied, counts.failed, counts.not_taken, counts.late].into_iter().fold(0, u64::saturating_add)
}

fn served(member: &NodeName, topic: &ServedTopic) -> TopicRow {
    let overdue = format!("{} still running after their timeout", topic.overdue);
    let reason = match topic.trouble() {
        Some(TopicTrouble::Stuck) => Some("its handler or event loop hangs"),
        Some(TopicTrouble::Failing) => Some("its handler fails"),
        Some(TopicTrouble::Late) => Some("it replies after callers time out"),
        Some(TopicTrouble::Overloaded) => Some("it sheds or declines requests"),
        _ => (topic.overdue > 0).then_some(overdue.as_str()),
    };
    let (counts, seconds) = (topic.counts, topic.period.as_secs_f64());
    let was_handled = ended(counts) > counts.not_taken;
    TopicRow {
        rate: Some(rounded(ended(counts) as f64 / seconds.max(1.0))),
        replied: Some(counts.replied),
        failed: Some(counts.failed),
        not_taken: Some(counts.not_taken),
        late: Some(counts.late),
        unfinished: Some(topic.unfinished),
        overdue: Some(topic.overdue),
        mean_ms: was_handled.then(|| millis(topic.mean)),
        longest_ms: was_handled.then(|| millis(topic.longest)),
        seconds: Some(rounded(seconds)),
        ..row(member, Some(&topic.topic), topic.trouble().map_or("ok", TopicTrouble::name), reason)
    }
}

fn mark_slow(rows: &mut [TopicRow]) {
    let mut by_topic = BTreeMap::<_, Vec<_>>::new();
    // A handler that fails at once would make the healthy ones look slow.
    for row in rows.iter_mut().filter(|row| !row.troubled && row.replied >= Some(SLOW_REPLIES)) {
        by_topic.entry(row.topic.clone()).or_default().push((row.mean_ms.unwrap_or_default(), row));
    }
    for mut servers in by_topic.into_values() {
        servers.sort_by(|(one, _), (other, _)| one.total_cmp(other));
        let usual = servers[(servers.len() - 1) / 2].0;
        for (_, row) in
            servers.into_iter().filter(|(mean, _)| *mean >= (usual * SLOW_FACTOR).max(usual + SLOW_MS))
        {
            (row.state, row.troubled) = ("slow".to_owned(), true);
            row.reason = Some(format!("other members need {usual:.1} ms").as_str().into());
        }
    }
}

/// The row of calls that keep failing, although their receiver reports no such trouble.
fn complaint(member: &NodeName, topic: &str, callers: &BTreeMap<&NodeName, CallCounts>) -> TopicRow {
    let sum =
        |count: fn(CallCounts) -> u64| callers.values().copied().map(count).fold(0, u64::saturating_add);
    let (total, replied) = (sum(ended), sum(|counts| counts.replied));
    let mut names = listed(callers.keys().take(CALLERS).map(|name| Text::from(*name)));
    if callers.len() > CALLERS {
        names += &format!(" and {} more", callers.len() - CALLERS);
    }
    let reason = format!("{} of {total} calls from {names} did not succeed", total - replied);
    row(member, Some(topic).filter(|topic| !topic.is_empty()), "calls_fail", Some(&reason))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use gossip_core::CalledMember;

    use super::*;

    /// The member has answered 100 calls in 50 s. Of its 120 calls to each of `failing`, 20 were late.
    fn report(mean_ms: u64, failing: &[&str]) -> Answer {
        let mut served = ServedTopic::default();
        (served.topic, served.period, served.counts.replied) = ("t".to_owned(), Duration::from_secs(50), 100);
        served.mean = Duration::from_millis(mean_ms);
        let mut report = TopicReport::default();
        report.topics.push(served);
        for name in failing {
            let mut called = CalledMember::default();
            (called.member, called.topic) = ((*name).into(), "t".to_owned());
            (called.counts.replied, called.counts.late) = (100, 20);
            report.failing.push(called);
        }
        Answer::Report(report)
    }

    #[test]
    fn members_are_compared_and_callers_are_heard() {
        let answers = [
            ("a", report(1, &["b", "c"])),
            ("b", report(20, &[])),
            ("c", report(300, &[])),
            ("d", report(1, &["b"])),
            ("go", Answer::Unsupported),
        ];

        let rows = rows(&answers.map(|(name, answer)| (name.into(), answer)));

        let states = listed(rows.iter().map(|row| format!("{} {}", row.member, row.state)));
        assert_eq!(states, "b calls_fail, c calls_fail, c slow, a ok, b ok, d ok, go unknown");
        assert_eq!(rows[0].reason, Some("40 of 240 calls from a, d did not succeed".into()));
        assert_eq!(rows[2].rate, Some(2.0));
    }
}
