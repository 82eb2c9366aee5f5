//! The reports on metrics and on lost members. They share their topic and their rows with the
//! report on topics (`topic_format`). `design/LINKS.md` has the format.

use bytes::{Buf, BufMut};

use crate::pool::api::topic_format::{LOST_MEMBER, METRICS, field, put_field};
use crate::swim::node::{Member, Node, State};
use crate::wire::link::REQUEST_MAX;

/// The longest text of one worker's metrics. A reply of 1 MiB could otherwise unfold to gigabytes.
const TEXT_MAX: usize = 32 << 20;

/// What one member asks another to report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportKind {
    /// The metrics of this pool.
    Metrics,
    /// The metrics of the port and of all pools.
    AllMetrics,
    /// The members that it has lost.
    LostMembers,
}

impl ReportKind {
    /// The data of the request.
    pub(crate) const fn word(self) -> &'static [u8] {
        match self {
            Self::Metrics => b"metrics",
            Self::AllMetrics => b"all metrics",
            Self::LostMembers => b"lost",
        }
    }

    /// `None` stands for the report on topics.
    pub(crate) fn of(data: &[u8]) -> Option<Self> {
        [Self::Metrics, Self::AllMetrics, Self::LostMembers].into_iter().find(|kind| kind.word() == data)
    }
}

/// Each line omits the beginning that it shares with the one before. So the metrics of 256 long topics fit a reply.
pub(crate) fn encode_metrics(text: &str) -> Vec<u8> {
    let (mut row, mut previous) = (Vec::new(), &b""[..]);
    for line in text.split_inclusive('\n').map(str::as_bytes) {
        let shared = line.iter().zip(previous).take_while(|(a, b)| a == b).count();
        row.put_u32(shared as u32);
        put_field(&mut row, line.get(shared..).unwrap_or_default());
        previous = line;
    }
    let mut out = vec![METRICS];
    put_field(&mut out, &row);
    out
}

/// `None` if the reply is malformed, or is another report.
pub(crate) fn decode_metrics(reply: &[u8]) -> Option<String> {
    let mut row = rows(reply, METRICS).next()?;
    let (mut text, mut previous) = (Vec::new(), 0);
    while !row.is_empty() {
        let (shared, start) = (row.try_get_u32().ok()? as usize, text.len());
        if shared > start - previous || start > TEXT_MAX {
            return None;
        }
        text.extend_from_within(previous..previous + shared);
        text.extend_from_slice(field(&mut row)?);
        previous = start;
    }
    String::from_utf8(text).ok()
}

/// Each member comes with whether its crash is proved.
pub(crate) fn encode_lost(members: impl Iterator<Item = (Member, bool)>) -> Vec<u8> {
    let mut out = Vec::new();
    for (member, has_crashed) in members {
        let mut row = Vec::new();
        put_field(&mut row, member.name().as_bytes());
        put_field(&mut row, member.addr().to_string().as_bytes());
        row.put_u64(member.incarnation.into());
        row.put_u8(has_crashed.into());
        if out.len() + row.len() > REQUEST_MAX / 2 {
            break;
        }
        out.put_u8(LOST_MEMBER);
        put_field(&mut out, &row);
    }
    out
}

/// Skips malformed rows.
pub(crate) fn decode_lost(reply: &[u8]) -> impl Iterator<Item = (Member, bool)> {
    rows(reply, LOST_MEMBER).filter_map(|mut row| {
        let name = field(&mut row)?.into();
        let addr = str::from_utf8(field(&mut row)?).ok()?.parse().ok()?;
        let incarnation = row.try_get_u64().ok()?.try_into().ok()?;
        let has_crashed = row.try_get_u8().ok()? == 1;
        Some((Member { node: Node::at(addr, name).into(), state: State::Dead, incarnation }, has_crashed))
    })
}

fn rows(mut reply: &[u8], wanted: u8) -> impl Iterator<Item = &[u8]> {
    let all = std::iter::from_fn(move || Some((reply.try_get_u8().ok()?, field(&mut reply)?)));
    all.filter(move |(kind, _)| *kind == wanted).map(|(_, row)| row)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::topics::TopicReport;

    #[test]
    fn metrics_keep_their_text_even_if_lines_part_within_a_letter() {
        let text = "a{topic=\"ü\"} 1\na{topic=\"ö\"} 1\n\na\nab\n";
        let reply = encode_metrics(text);

        assert_eq!(decode_metrics(&reply).as_deref(), Some(text));
        assert!((0..reply.len()).all(|len| decode_metrics(&reply[..len]).is_none()));
    }

    #[test]
    fn a_line_cannot_share_more_than_the_one_before_has() {
        let mut reply = encode_metrics("a\n");
        reply[8] = 1;

        assert_eq!(decode_metrics(&reply), None);
    }

    #[test]
    fn the_report_of_an_older_version_has_neither_metrics_nor_lost_members() {
        let reply = TopicReport { map_size: 1, ..TopicReport::default() }.encode();

        assert_eq!((decode_metrics(&reply), decode_lost(&reply).count()), (None, 0));
    }

    #[test]
    fn lost_members_keep_their_names_and_addresses() {
        let node = Node::at("[fd00::3]:7947".parse().unwrap(), b"\xff\n".as_slice().into());
        let member = Member { node: node.into(), state: State::Dead, incarnation: u32::MAX };
        let members = vec![(member.clone(), false), (member, true)];

        assert_eq!(decode_lost(&encode_lost(members.iter().cloned())).collect::<Vec<_>>(), members);
    }
}
