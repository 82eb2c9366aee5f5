//! The content of a hint: a Bloom filter of the subjects and prefixes that a member wants.

use bytes::Bytes;

use crate::wire::publications::records::Record;

/// It begins with one bit for each length that a prefix can have.
const LENGTHS: usize = 32;

/// The bytes of the filter that follows.
const FILTER_MIN: usize = 64;
const FILTER_MAX: usize = 16 << 10;

/// With this many subjects, about 3 % of all others match too. A member with more sends no hint.
pub(crate) const HINTED_MAX: usize = FILTER_MAX;

const FNV_BASIS: u64 = 0xcbf2_9ce4_8422_2325;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Interest(pub(super) Bytes);

/// One step of FNV-1a.
fn step(hash: u64, byte: &u8) -> u64 {
    (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3)
}

/// The three bits for a hash, in an interest of `len` bytes.
fn bits_of(hash: u64, len: usize) -> [usize; 3] {
    let mixed = (hash ^ (hash >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    [47, 30, 13].map(|shift| 8 * LENGTHS + ((mixed >> shift) as usize & (8 * (len - LENGTHS) - 1)))
}

impl Interest {
    /// `filters` are `count` texts of up to 255 bytes, and whether each is a prefix.
    pub(crate) fn of<'a>(count: usize, filters: impl Iterator<Item = (&'a [u8], bool)>) -> Self {
        let mut bytes = vec![0_u8; LENGTHS + (4 * count).next_power_of_two().clamp(FILTER_MIN, FILTER_MAX)];
        for (text, is_prefix) in filters {
            let hash = text.iter().fold(FNV_BASIS, step);
            let bits = bits_of(if is_prefix { hash } else { step(hash, &0) }, bytes.len());
            for bit in bits.into_iter().chain(is_prefix.then_some(text.len())) {
                if let Some(byte) = bytes.get_mut(bit / 8) {
                    *byte |= 1 << (bit % 8);
                }
            }
        }
        Self(bytes.into())
    }

    /// It copies the bytes, because a publisher keeps them for long.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let len = bytes.len().checked_sub(LENGTHS)?;
        (len.is_power_of_two() && len <= FILTER_MAX).then(|| Self(Bytes::copy_from_slice(bytes)))
    }

    pub(crate) fn may_want(&self, subject: &[u8]) -> bool {
        let has = |bit: usize| self.0.get(bit / 8).is_some_and(|byte| byte & (1 << (bit % 8)) != 0);
        let contains = |hash| bits_of(hash, self.0.len()).into_iter().all(has);
        let mut hash = FNV_BASIS;
        for (len, byte) in subject.iter().chain(&[0]).enumerate() {
            if has(len) && contains(hash) {
                return true;
            }
            hash = step(hash, byte);
        }
        contains(hash)
    }

    /// Finds the `records` that may be wanted. Each item has the bytes of consecutive ones, and their number.
    pub(crate) fn select<'a>(&self, mut records: &'a [u8]) -> impl Iterator<Item = (&'a [u8], usize)> {
        std::iter::from_fn(move || {
            loop {
                let (subject, bytes, count) = split_off_run(&mut records)?;
                if self.may_want(subject) {
                    return Some((bytes, count));
                }
            }
        })
    }
}

/// Removes the first records that have one subject, and so need one test. Returns that subject, their bytes and their number.
fn split_off_run<'a>(records: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8], usize)> {
    let mut rest = *records;
    let first = Record::read(&mut rest)?;
    let (mut len, mut count) = (first.len(), 1);
    while let Some(record) = Record::read(&mut rest).filter(|record| record.subject == first.subject) {
        len += record.len();
        count += 1;
    }
    Some((first.subject, records.split_off(..len)?, count))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_matches_all_that_is_wanted_and_little_else() {
        for (count, percent) in [(20, 1), (HINTED_MAX, 4)] {
            let rooms: Vec<_> = (0..count + 5000).map(|number| format!("room:{number}")).collect();
            let (wanted, others) = rooms.split_at(count);

            let interest = Interest::of(count, wanted.iter().map(|room| (room.as_bytes(), false)));

            assert!(wanted.iter().all(|room| interest.may_want(room.as_bytes())));
            assert!(others.iter().filter(|room| interest.may_want(room.as_bytes())).count() < 50 * percent);
            assert_eq!(Interest::decode(&interest.0), Some(interest));
        }
    }

    #[test]
    fn a_prefix_of_any_length_matches_itself_and_longer_subjects() {
        let subject = [b's'; 255];
        for len in 0..=subject.len() {
            let interest = Interest::of(1, [(&subject[..len], true)].into_iter());

            assert!(interest.may_want(&subject) && interest.may_want(&subject[..len]));
            assert_eq!(interest.may_want(b"other"), len == 0);
        }
    }

    #[test]
    fn the_filter_has_a_limited_size() {
        for len in [0, LENGTHS, LENGTHS + 3, LENGTHS + 2 * FILTER_MAX] {
            assert_eq!(Interest::decode(&vec![0; len]), None);
        }
    }
}
