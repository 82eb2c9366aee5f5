//! The bytes that wait for a socket. Long pieces stay where they are, and `writev` collects them from there.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};

/// An idle buffer keeps at most this capacity.
const KEPT: usize = 16 * 1024;

/// Bytes that were copied, with shared ones between them.
#[derive(Debug, Default)]
pub struct WriteBuffer {
    copied: Vec<u8>,
    /// How many of them have been written.
    written: usize,
    /// Each piece follows so many copied bytes.
    shared: VecDeque<(usize, Bytes)>,
    shared_len: usize,
}

impl WriteBuffer {
    /// The number of unwritten bytes.
    pub fn len(&self) -> usize {
        self.copied.len() - self.written + self.shared_len
    }

    /// Whether everything has been written.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends bytes without copying them.
    pub fn share(&mut self, bytes: Bytes) {
        if !bytes.is_empty() {
            self.shared_len += bytes.len();
            self.shared.push_back((self.copied.len(), bytes));
        }
    }

    /// The vector to which other bytes are appended.
    pub(super) fn copied(&mut self) -> &mut Vec<u8> {
        &mut self.copied
    }

    /// The unwritten bytes, in order.
    pub fn slices(&self) -> impl Iterator<Item = &[u8]> {
        let mut shared = self.shared.iter().peekable();
        let mut start = self.written;
        std::iter::from_fn(move || {
            if let Some((_, bytes)) = shared.next_if(|(place, _)| *place == start) {
                return Some(&**bytes);
            }
            let end = shared.peek().map_or(self.copied.len(), |(place, _)| *place);
            self.copied.get(std::mem::replace(&mut start, end)..end).filter(|slice| !slice.is_empty())
        })
    }

    /// Removes the first `count` bytes, which have been written.
    pub fn advance(&mut self, mut count: usize) {
        while let Some((place, bytes)) = self.shared.front_mut()
            && count > *place - self.written
        {
            count -= *place - self.written;
            self.written = *place;
            let step = count.min(bytes.len());
            bytes.advance(step);
            count -= step;
            self.shared_len -= step;
            self.shared.pop_front_if(|(_, bytes)| bytes.is_empty());
        }
        self.written += count;
        if self.is_empty() {
            self.copied.clear();
            self.written = 0;
        }
    }

    /// Frees the memory that a burst has needed, if the buffer is empty.
    pub fn trim(&mut self) {
        if self.is_empty() && self.copied.capacity() > KEPT {
            *self = Self::default();
        }
    }

    /// The unwritten bytes in one piece.
    pub fn into_vec(self) -> Vec<u8> {
        if self.shared.is_empty() && self.written == 0 {
            return self.copied;
        }
        self.slices().collect::<Vec<_>>().concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_come_out_in_order_wherever_a_write_stops() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut buffer = WriteBuffer::default();
        let mut expected = Vec::<u8>::new();
        for _ in 0..5000 {
            let bytes: Vec<u8> = (0..rng.usize(..4)).map(|_| rng.u8(..)).collect();
            expected.extend(&bytes);
            if rng.bool() {
                buffer.share(bytes.into())
            } else {
                buffer.copied().extend(bytes)
            }
            if rng.u8(..3) == 0 {
                let count = rng.usize(..=expected.len());
                buffer.advance(count);
                expected.drain(..count);
            }

            assert_eq!(buffer.slices().collect::<Vec<_>>().concat(), expected);
            assert_eq!(buffer.len(), expected.len());
        }
    }
}
