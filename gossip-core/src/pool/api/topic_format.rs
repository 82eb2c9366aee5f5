//! The request for a [`TopicReport`], and the bytes of its reply. `design/LINKS.md` has the format.

use std::time::Duration;

use bytes::{Buf, BufMut};

use crate::pool::api::topics::{CallCounts, CalledMember, ServedTopic, TopicReport};

/// The topic of the request, which the library answers itself. No program can serve it.
pub(crate) const REPORT_TOPIC: &str = "";

/// The first byte of a row.
const SERVED_TOPIC: u8 = 1;
const CALLED_MEMBER: u8 = 2;
const MAP_SIZE: u8 = 3;
pub(super) const METRICS: u8 = 4;
pub(super) const LOST_MEMBER: u8 = 5;

/// Rows beyond this number are ignored. A node sends far fewer.
const ROWS_MAX: usize = 256;

impl TopicReport {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for topic in &self.topics {
            let mut row = begin_row(&topic.topic, topic.counts);
            for duration in [topic.period, topic.mean, topic.longest] {
                row.put_u64(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX));
            }
            row.put_u64(topic.unfinished);
            row.put_u64(topic.overdue);
            row.put_u8(topic.is_stuck.into());
            end_row(&mut row, topic.counts);
            out.put_u8(SERVED_TOPIC);
            put_field(&mut out, &row);
        }
        for called in &self.failing {
            let mut row = begin_row(&called.topic, called.counts);
            put_field(&mut row, called.member.as_bytes());
            end_row(&mut row, called.counts);
            out.put_u8(CALLED_MEMBER);
            put_field(&mut out, &row);
        }
        if self.map_size > 0 {
            out.put_u8(MAP_SIZE);
            put_field(&mut out, &self.map_size.to_be_bytes());
        }
        out
    }

    /// Skips unknown rows and the bytes after the known fields of a row, so that later versions can add both.
    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let mut report = Self::default();
        for _ in 0..ROWS_MAX {
            let Ok(kind) = bytes.try_get_u8() else { break };
            let row = &mut field(&mut bytes)?;
            match kind {
                SERVED_TOPIC => {
                    let mut topic = ServedTopic {
                        topic: text(row)?,
                        counts: counts(row)?,
                        period: duration(row)?,
                        mean: duration(row)?,
                        longest: duration(row)?,
                        unfinished: number(row)?,
                        overdue: number(row)?,
                        is_stuck: row.try_get_u8().ok()? != 0,
                    };
                    read_end(row, &mut topic.counts)?;
                    report.topics.push(topic);
                }
                CALLED_MEMBER => {
                    let mut called =
                        CalledMember { topic: text(row)?, counts: counts(row)?, member: field(row)?.into() };
                    read_end(row, &mut called.counts)?;
                    report.failing.push(called);
                }
                MAP_SIZE => report.map_size = number(row)?,
                _ => {}
            }
        }
        Some(report)
    }
}

fn begin_row(topic: &str, counts: CallCounts) -> Vec<u8> {
    let mut row = Vec::new();
    put_field(&mut row, topic.as_bytes());
    for count in [counts.replied, counts.failed, counts.not_taken, counts.late] {
        row.put_u64(count);
    }
    row
}

/// These counts end a row, apart from the other counts.
fn end_row(row: &mut Vec<u8>, counts: CallCounts) {
    row.put_u64(counts.rejected);
    row.put_u64(counts.cancelled);
}

fn read_end(row: &mut &[u8], counts: &mut CallCounts) -> Option<()> {
    counts.rejected = number(row)?;
    counts.cancelled = number(row)?;
    Some(())
}

pub(super) fn put_field(out: &mut Vec<u8>, field: &[u8]) {
    out.put_u32(field.len() as u32);
    out.put_slice(field);
}

pub(super) fn field<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = bytes.try_get_u32().ok()?;
    bytes.split_off(..len as usize)
}

fn text(row: &mut &[u8]) -> Option<String> {
    Some(String::from_utf8_lossy(field(row)?).into_owned())
}

fn number(row: &mut &[u8]) -> Option<u64> {
    row.try_get_u64().ok()
}

fn duration(row: &mut &[u8]) -> Option<Duration> {
    number(row).map(Duration::from_micros)
}

fn counts(row: &mut &[u8]) -> Option<CallCounts> {
    Some(CallCounts {
        replied: number(row)?,
        failed: number(row)?,
        not_taken: number(row)?,
        late: number(row)?,
        ..CallCounts::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> TopicReport {
        let counts =
            CallCounts { replied: 1, failed: 2, not_taken: 3, late: u64::MAX, rejected: 1, cancelled: 4 };
        let [period, mean, longest] = [5, 6, 7].map(Duration::from_micros);
        let topic = ServedTopic {
            topic: "bü".into(),
            period,
            counts,
            mean,
            longest,
            unfinished: 8,
            overdue: 9,
            is_stuck: true,
        };
        let called = CalledMember { member: b"\xff".as_slice().into(), counts, topic: "t".into() };
        TopicReport { topics: vec![topic], failing: vec![called], map_size: 0 }
    }

    #[test]
    fn the_rows_and_fields_of_a_later_version_are_skipped() {
        let mut bytes = sample().encode();
        bytes.insert(5 + usize::from(bytes[4]), 0xAA);
        bytes[4] += 1;
        bytes.extend([9, 0, 0, 0, 1, 0xBB]);

        assert_eq!(TopicReport::decode(&bytes), Some(sample()));
    }

    #[test]
    fn a_cut_row_is_refused_and_any_numbers_can_be_shown() {
        let bytes = sample().encode();

        let valid: Vec<_> = (1..bytes.len()).filter_map(|len| TopicReport::decode(&bytes[..len])).collect();

        assert_eq!(valid, [TopicReport { failing: Vec::new(), ..sample() }]);
        assert!(valid[0].topics[0].to_string().contains(&format!("1 of {}", u64::MAX)));
        assert_eq!(TopicReport::decode(&bytes.repeat(1000)).unwrap().topics.len(), ROWS_MAX / 2);
    }
}
