//! Reads what Go's codec reads.
//!
//! Fields come in any order, and unknown ones are skipped. Nil is the zero value of any field. Strings
//! may be raw, str, bin or arrays of small integers. Integers may have any width and sign that fits. A
//! record may also be an array of its fields, in the order of Go's struct.
//!
//! Unsigned numbers and the two usual forms of strings have fast paths; other values go through tokens.

use std::borrow::Cow;

use super::scan::Scan;
use super::{ValueHead, token};
use crate::wire::error::Refused;
use crate::wire::message::{Blob, Text};

/// Reads values from the front of a slice.
pub(in crate::wire) struct Reader<'a> {
    rest: &'a [u8],
}

/// Takes the key of a field, and its value from the reader.
type Field<'a, 'f> = dyn FnMut(&[u8], &mut Reader<'a>) -> Result<(), Refused> + 'f;

impl<'a> Reader<'a> {
    pub(in crate::wire) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// Reads a record: calls `field` with the key of each field, which must read or
    /// [`skip`](Self::skip) the value. `declared` has the keys of the array form.
    pub(in crate::wire) fn record(
        &mut self,
        declared: &[&[u8]],
        mut field: impl FnMut(&[u8], &mut Self) -> Result<(), Refused>,
    ) -> Result<(), Refused> {
        let count = match self.short_map() {
            Some(count) => count,
            None => match self.token()? {
                ValueHead::Nil => 0,
                ValueHead::Map(count) => count,
                ValueHead::Array(count) => return self.fields(count, declared, &mut field),
                ValueHead::Int(_) | ValueHead::Bytes(_) | ValueHead::Opaque(_) => {
                    return Err(Refused::RecordForm);
                }
            },
        };
        for _ in 0..count {
            let key = match self.short_string() {
                Some(key) => Cow::Borrowed(key),
                None => self.bytes()?,
            };
            field(&key, self)?;
        }
        Ok(())
    }

    fn fields(&mut self, count: u32, declared: &[&[u8]], field: &mut Field<'a, '_>) -> Result<(), Refused> {
        let mut keys = declared.iter();
        for _ in 0..count {
            match keys.next() {
                Some(key) => field(key, self)?,
                None => self.skip()?,
            }
        }
        Ok(())
    }

    /// Steps over `key`, encoded, if it comes next: its value follows.
    #[inline]
    pub(in crate::wire) fn value_of<const LEN: usize>(&mut self, key: &[u8; LEN]) -> Option<&mut Self> {
        self.rest = self.rest.strip_prefix(key)?;
        Some(self)
    }

    /// What has not been read.
    pub(in crate::wire) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// An unsigned field of any width.
    #[inline]
    pub(in crate::wire) fn unsigned<T: TryFrom<i128>>(&mut self) -> Result<T, Refused> {
        match self.fast_u32() {
            Some(number) => T::try_from(number.into()).map_err(|_| Refused::RecordRange),
            None => self.number(|value| T::try_from(value).ok()),
        }
    }

    /// The lowest eight of a set of bits. Later releases may use more.
    pub(in crate::wire) fn bits(&mut self) -> Result<u8, Refused> {
        Ok(self.unsigned::<u32>()? as u8)
    }

    /// A Go `int`; what only fits unsigned wraps, as in Go.
    #[inline]
    pub(in crate::wire) fn int(&mut self) -> Result<i64, Refused> {
        match self.fast_u32() {
            Some(number) => Ok(number.into()),
            None => self.number(|value| Some(value as i64)),
        }
    }

    /// An unsigned number of up to 32 bits, in one of the encodings that memberlist writes.
    #[inline(always)]
    pub(in crate::wire) fn fast_u32(&mut self) -> Option<u32> {
        let (number, rest) = match *self.rest {
            [small @ 0..=0x7f, ref rest @ ..] | [0xcc, small, ref rest @ ..] => (small.into(), rest),
            [0xcd, a, b, ref rest @ ..] => (u16::from_be_bytes([a, b]).into(), rest),
            [0xce, a, b, c, d, ref rest @ ..] => (u32::from_be_bytes([a, b, c, d]), rest),
            _ => return None,
        };
        self.rest = rest;
        Some(number)
    }

    /// A number in any form, unless it does not fit.
    fn number<T>(&mut self, fit: impl FnOnce(i128) -> Option<T>) -> Result<T, Refused> {
        let value = match self.token()? {
            ValueHead::Nil => 0,
            ValueHead::Int(value) => value,
            _ => return Err(Refused::RecordForm),
        };
        fit(value).ok_or(Refused::RecordRange)
    }

    /// A bool, also from the one-byte integers 0 and 1.
    pub(in crate::wire) fn boolean(&mut self) -> Result<bool, Refused> {
        let (&first, rest) = self.rest.split_first().ok_or(Refused::RecordTruncated)?;
        self.rest = rest;
        match first {
            0xc0 | 0xc2 | 0x00 => Ok(false),
            0xc3 | 0x01 => Ok(true),
            _ => Err(Refused::RecordForm),
        }
    }

    #[inline]
    pub(in crate::wire) fn text(&mut self) -> Result<Text<'a>, Refused> {
        match self.short_string() {
            Some(bytes) => Ok(Cow::Borrowed(bytes)),
            None => Ok(self.any_blob()?.unwrap_or_default()),
        }
    }

    #[inline]
    pub(in crate::wire) fn blob(&mut self) -> Result<Blob<'a>, Refused> {
        match self.short_string() {
            Some(bytes) => Ok(Some(Cow::Borrowed(bytes))),
            None => self.any_blob(),
        }
    }

    fn any_blob(&mut self) -> Result<Blob<'a>, Refused> {
        if let Some((0xc0, rest)) = self.rest.split_first() {
            self.rest = rest;
            return Ok(None);
        }
        self.bytes().map(Some)
    }

    pub(in crate::wire) fn skip(&mut self) -> Result<(), Refused> {
        let value = Scan::of_field().advance(self.rest, usize::MAX)?.ok_or(Refused::RecordTruncated)?;
        self.rest = self.rest.get(value.len()..).unwrap_or_default();
        Ok(())
    }

    fn token(&mut self) -> Result<ValueHead, Refused> {
        let (token, rest) = token(self.rest)?;
        self.rest = rest;
        Ok(token)
    }

    /// The number of pairs of a map of fewer than 16.
    #[inline]
    fn short_map(&mut self) -> Option<u32> {
        let (head @ 0x80..=0x8f, rest) = self.rest.split_first()? else { return None };
        self.rest = rest;
        Some((head & 0x0f).into())
    }

    /// A string in one of the encodings that memberlist writes.
    #[inline(always)]
    pub(in crate::wire) fn short_string(&mut self) -> Option<&'a [u8]> {
        let (len, rest) = match self.rest {
            [head @ 0xa0..=0xbf, rest @ ..] => (usize::from(head & 0x1f), rest),
            [0xda, high, low, rest @ ..] => (usize::from(u16::from_be_bytes([*high, *low])), rest),
            _ => return None,
        };
        let (bytes, rest) = rest.split_at_checked(len)?;
        self.rest = rest;
        Some(bytes)
    }

    /// A string or bytes in any form but nil; also a key.
    fn bytes(&mut self) -> Result<Cow<'a, [u8]>, Refused> {
        match self.token()? {
            ValueHead::Bytes(len) => {
                let (bytes, rest) =
                    self.rest.split_at_checked(len as usize).ok_or(Refused::RecordTruncated)?;
                self.rest = rest;
                Ok(Cow::Borrowed(bytes))
            }
            ValueHead::Array(count) => self.elements(count).map(Cow::Owned),
            _ => Err(Refused::RecordForm),
        }
    }

    /// Bytes as an array of integers, in which nil counts as zero.
    fn elements(&mut self, count: u32) -> Result<Vec<u8>, Refused> {
        // Each element takes a byte at least, so a false count allocates no more than the input.
        let mut bytes = Vec::with_capacity(self.rest.len().min(count as usize));
        for _ in 0..count {
            bytes.push(self.unsigned()?);
        }
        Ok(bytes)
    }
}
