//! What a publisher tells a subscriber in a ping, if its batches don't arrive.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};

/// The first byte of the report, which stands in the place of a ping's announcement. An announcement begins with 4.
const LOG_REPORT: u8 = 2;

/// Which publications a publisher has made, and which of them it still has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogReport {
    /// The random number of the publisher's process.
    pub(crate) instance: u64,
    /// The number of the oldest publication that may still arrive, and the number after that of the latest.
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// The age of the publication before `start`.
    pub(crate) age_before: Duration,
}

impl LogReport {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = vec![LOG_REPORT];
        let nanos = u64::try_from(self.age_before.as_nanos()).unwrap_or(u64::MAX);
        for number in [self.instance, self.start, self.end, nanos] {
            out.put_u64(number);
        }
        out.into()
    }

    /// Further bytes are ignored.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(&[LOG_REPORT])?;
        let mut next = || rest.try_get_u64().ok();
        let report = Self {
            instance: next()?,
            start: next()?,
            end: next()?,
            age_before: Duration::from_nanos(next()?),
        };
        (report.start <= report.end).then_some(report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_report_with_its_numbers_in_order_is_read() {
        let report = LogReport { instance: 7, start: 3, end: 5, age_before: Duration::from_millis(20) };
        let bytes = report.encode();

        assert_eq!(LogReport::decode(&bytes), Some(report));
        assert!((0..bytes.len()).all(|len| LogReport::decode(&bytes[..len]).is_none()));
        assert_eq!(LogReport::decode(&LogReport { start: 6, ..report }.encode()), None);
    }
}
