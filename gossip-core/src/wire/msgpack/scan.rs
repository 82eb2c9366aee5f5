//! Finds where a value ends, without recursion. A record may arrive in pieces: a scan stops at the first
//! incomplete head or payload, and continues there.

use super::{ValueHead, token};
use crate::wire::error::Refused;
use crate::wire::limits::RECORD_NESTING;

#[derive(Debug)]
pub(in crate::wire) struct Scan {
    start: usize,
    at: usize,
    /// The scan cannot continue with fewer bytes than this.
    needs: usize,
    /// How many values each open container lacks, the outermost first.
    open: Vec<u64>,
    /// The number of containers around the value.
    outside: usize,
}

impl Scan {
    pub(in crate::wire) fn of_record(start: usize) -> Self {
        Self { start, at: start, needs: start, open: Vec::new(), outside: 0 }
    }

    pub(super) fn of_field() -> Self {
        Self { outside: 1, ..Self::of_record(0) }
    }

    /// The value, once it is complete. Refused as soon as it announces more than `limit` bytes.
    pub(in crate::wire) fn advance<'a>(
        &mut self,
        bytes: &'a [u8],
        limit: usize,
    ) -> Result<Option<&'a [u8]>, Refused> {
        let may_begin = |&head: &u8| self.outside > 0 || begins_record(head);
        if self.is_fresh() && !bytes.get(self.start).is_none_or(may_begin) {
            return Err(Refused::RecordForm);
        }
        let has_ended = self.find_end(bytes)?;
        if self.needs - self.start > limit {
            return Err(Refused::RecordTooLong(limit));
        }
        Ok(bytes.get(self.start..self.at).filter(|_| has_ended))
    }

    /// How many bytes the scan needs to continue.
    pub(in crate::wire) fn needs(&self) -> usize {
        self.needs
    }

    pub(in crate::wire) fn is_fresh(&self) -> bool {
        self.at == self.start
    }

    pub(in crate::wire) fn start(&self) -> usize {
        self.start
    }

    /// Valid once the value is complete.
    pub(in crate::wire) fn end(&self) -> usize {
        self.at
    }

    /// False if more bytes are needed.
    fn find_end(&mut self, bytes: &[u8]) -> Result<bool, Refused> {
        loop {
            let rest = bytes.get(self.at..).unwrap_or_default();
            let (token, after) = match token(rest) {
                Err(Refused::RecordTruncated) => {
                    self.needs = bytes.len().saturating_add(1);
                    return Ok(false);
                }
                other => other?,
            };
            let (payload, children) = match token {
                ValueHead::Bytes(len) => (len as usize, 0),
                ValueHead::Opaque(len) => (len, 0),
                ValueHead::Array(count) => (0, u64::from(count)),
                ValueHead::Map(count) => (0, 2 * u64::from(count)),
                ValueHead::Nil | ValueHead::Int(_) => (0, 0),
            };
            self.needs = (self.at + rest.len() - after.len()).saturating_add(payload);
            if after.len() < payload {
                return Ok(false);
            }
            self.at = self.needs;
            if matches!(token, ValueHead::Array(_) | ValueHead::Map(_)) {
                self.check_depth()?;
            }
            if children > 0 {
                self.open.push(children);
            } else if self.close() {
                return Ok(true);
            }
        }
    }

    /// Go: the codec's `depthIncr` refuses the container that would reach `MaxDepth`.
    fn check_depth(&self) -> Result<(), Refused> {
        if self.outside + self.open.len() + 1 >= RECORD_NESTING {
            return Err(Refused::RecordNesting);
        }
        Ok(())
    }

    /// Counts a finished value, and the containers that it completes. True if no container is open.
    fn close(&mut self) -> bool {
        while let Some(left) = self.open.last_mut() {
            *left -= 1;
            if *left > 0 {
                return false;
            }
            self.open.pop();
        }
        true
    }
}

/// A record is a map, an array of its fields, or nil.
fn begins_record(head: u8) -> bool {
    matches!(head, 0x80..=0x9f | 0xc0 | 0xdc..=0xdf)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nesting_ends_below_the_limit_and_costs_no_stack() {
        let nested = |levels: usize| [vec![0x91; levels], vec![0xc0]].concat();
        let end =
            |levels| Scan::of_record(0).advance(&nested(levels), usize::MAX).map(|all| all.map(<[u8]>::len));

        assert_eq!(end(RECORD_NESTING - 1), Ok(Some(RECORD_NESTING)));
        assert_eq!(end(RECORD_NESTING), Err(Refused::RecordNesting));
    }

    #[test]
    fn a_length_beyond_the_limit_is_refused_before_the_bytes_arrive() {
        let claim = b"\x81\xa4Node\xdb\xff\xff\xff\xff";

        assert_eq!(Scan::of_record(0).advance(claim, 1000), Err(Refused::RecordTooLong(1000)));
        assert_eq!(Scan::of_record(0).advance(b"\xdb\xff", 1000), Err(Refused::RecordForm));
    }
}
