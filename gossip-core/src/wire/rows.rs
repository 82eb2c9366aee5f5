//! The request and the response of a comparison of broadcasts. `design/WIRE.md` has the format and the rules.

use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};

use crate::base::name::NodeName;

const ALL_ROWS: u8 = 1;
const NOT_STAYING: u8 = 2;
const MORE: u8 = 4;
const LACKING: u8 = 8;

/// Sequence numbers of one sender.
pub(crate) type Numbers = RangeInclusive<u64>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RowsMessage {
    /// The request has all rows of its sender, and asks for those that it doesn't list too.
    pub(crate) has_all_rows: bool,
    /// The sender is leaving, or has not merged the request to which it responds.
    pub(crate) will_forget: bool,
    /// The response had no room for further messages.
    pub(crate) has_more: bool,
    /// The sender of the response lacks messages that the sender of the request may store.
    pub(crate) is_lacking: bool,
    /// The boot id of the process that a request is for. A recording is useless against a later process.
    pub(crate) receiver: u64,
    /// The response leaves out messages that are older than this.
    pub(crate) age_max: Duration,
    pub(crate) sender: NodeName,
    /// Ascending by instance.
    pub(crate) rows: Vec<WireRow>,
    /// The bodies of messages, and how long ago each was known to exist.
    pub(crate) bodies: Vec<(Duration, Bytes)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WireRow {
    pub(crate) instance: u64,
    pub(crate) highest: u64,
    /// The highest number whose message the sender can't offer, or leaves out because of its age.
    pub(crate) dropped: u64,
    pub(crate) dropped_age: Duration,
    /// The time until the row expires.
    pub(crate) remaining: Duration,
    /// Ascending, without overlap. In a request these are gaps; in a response, messages that were replaced.
    pub(crate) ranges: Vec<Numbers>,
}

impl RowsMessage {
    /// A message without rows.
    pub(crate) fn of(sender: NodeName) -> Self {
        Self {
            has_all_rows: false,
            will_forget: false,
            has_more: false,
            is_lacking: false,
            receiver: 0,
            age_max: Duration::ZERO,
            sender,
            rows: Vec::new(),
            bodies: Vec::new(),
        }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let flag = |is_set: bool, bit: u8| if is_set { bit } else { 0 };
        let mut out = Vec::new();
        out.put_u8(
            flag(self.has_all_rows, ALL_ROWS)
                | flag(self.will_forget, NOT_STAYING)
                | flag(self.has_more, MORE)
                | flag(self.is_lacking, LACKING),
        );
        out.put_u64(self.receiver);
        put_millis(self.age_max, &mut out);
        put_bytes(self.sender.as_bytes(), &mut out);
        out.put_u32(self.rows.len() as u32);
        for row in &self.rows {
            out.put_u64(row.instance);
            out.put_u64(row.highest);
            out.put_u64(row.dropped);
            put_millis(row.dropped_age, &mut out);
            put_millis(row.remaining, &mut out);
            out.put_u32(row.ranges.len() as u32);
            for range in &row.ranges {
                out.put_u64(*range.start());
                out.put_u64(*range.end());
            }
        }
        for (age, body) in &self.bodies {
            put_millis(*age, &mut out);
            put_bytes(body, &mut out);
        }
        out.into()
    }

    /// `None` if the message is malformed. The order of rows and ranges keeps the work for a response linear.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<Self> {
        let flags = bytes.try_get_u8().ok()?;
        let mut message = Self {
            has_all_rows: flags & ALL_ROWS != 0,
            will_forget: flags & NOT_STAYING != 0,
            has_more: flags & MORE != 0,
            is_lacking: flags & LACKING != 0,
            receiver: bytes.try_get_u64().ok()?,
            age_max: get_millis(&mut bytes)?,
            sender: (*get_bytes(&mut bytes)?).into(),
            rows: Vec::new(),
            bodies: Vec::new(),
        };
        for _ in 0..bytes.try_get_u32().ok()? {
            message.rows.push(get_row(&mut bytes)?);
        }
        while !bytes.is_empty() {
            message.bodies.push((get_millis(&mut bytes)?, get_bytes(&mut bytes)?));
        }
        message.rows.is_sorted_by(|row, next| row.instance < next.instance).then_some(message)
    }
}

fn get_row(bytes: &mut Bytes) -> Option<WireRow> {
    let mut row = WireRow {
        instance: bytes.try_get_u64().ok()?,
        highest: bytes.try_get_u64().ok()?,
        dropped: bytes.try_get_u64().ok()?,
        dropped_age: get_millis(bytes)?,
        remaining: get_millis(bytes)?,
        ranges: Vec::new(),
    };
    let mut below = 0;
    for _ in 0..bytes.try_get_u32().ok()? {
        let first = bytes.try_get_u64().ok().filter(|first| *first > below)?;
        below = bytes.try_get_u64().ok().filter(|last| *last >= first)?;
        row.ranges.push(first..=below);
    }
    (below <= row.highest && row.dropped <= row.highest).then_some(row)
}

/// Rounds down, so that nothing looks older than it is.
fn put_millis(duration: Duration, out: &mut Vec<u8>) {
    out.put_u32(u32::try_from(duration.as_millis()).unwrap_or(u32::MAX));
}

fn get_millis(bytes: &mut Bytes) -> Option<Duration> {
    Some(Duration::from_millis(bytes.try_get_u32().ok()?.into()))
}

fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    out.put_u32(bytes.len() as u32);
    out.extend_from_slice(bytes);
}

fn get_bytes(bytes: &mut Bytes) -> Option<Bytes> {
    let len = usize::try_from(bytes.try_get_u32().ok()?).ok().filter(|len| *len <= bytes.len())?;
    Some(bytes.split_to(len))
}

#[cfg(test)]
#[expect(clippy::single_range_in_vec_init, reason = "a row has a list of ranges")]
mod tests {
    use super::*;

    fn row(instance: u64, ranges: &[Numbers]) -> WireRow {
        let (dropped_age, remaining) = (Duration::from_millis(3), Duration::from_millis(4));
        WireRow { instance, highest: 9, dropped: 2, dropped_age, remaining, ranges: ranges.to_vec() }
    }

    fn with_rows(rows: Vec<WireRow>) -> RowsMessage {
        RowsMessage { has_all_rows: true, receiver: 7, rows, ..RowsMessage::of("a".into()) }
    }

    #[test]
    fn a_message_is_written_as_documented() {
        let mut message = with_rows(vec![row(1, &[5..=6])]);
        message.bodies.push((Duration::from_millis(8), Bytes::from_static(b"hi")));

        let bytes = message.encode();

        let golden: [&[u8]; 4] = [
            b"\x01\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x01a\0\0\0\x01",
            b"\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x02\0\0\0\x03\0\0\0\x04",
            b"\0\0\0\x01\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x06",
            b"\0\0\0\x08\0\0\0\x02hi",
        ];
        assert_eq!(bytes, golden.concat());
        assert_eq!(RowsMessage::decode(bytes.slice(..bytes.len() - 1)), None);
        assert_eq!(RowsMessage::decode(bytes), Some(message));
    }

    #[test]
    fn rows_and_ranges_out_of_order_are_refused() {
        let repeated = vec![row(1, &[]), row(1, &[])];
        let ranges = [&[3..=5, 5..=6][..], &[0..=1], &[9..=10]].map(|ranges| vec![row(1, ranges)]);

        for rows in ranges.into_iter().chain([repeated]) {
            assert_eq!(RowsMessage::decode(with_rows(rows).encode()), None);
        }
    }
}
