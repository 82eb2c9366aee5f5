//! Standard input: as a whole, or line by line as it arrives.

use std::mem;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use rustix::stdio::stdin;

use crate::base::failure::{Failure, Result, reason};
use crate::config::encoding::{Decoder, Encoding};
use crate::output::characters::is_printable;

const PART: usize = 64 << 10;

/// Reads `limit` bytes, or fewer at the end.
pub(super) fn read_input(limit: usize) -> Result<Vec<u8>> {
    let mut data = Vec::new();
    while data.len() < limit {
        let part = read_some(PART.min(limit - data.len()))?;
        if part.is_empty() {
            break;
        }
        data.extend(part);
    }
    Ok(data)
}

/// Waits for input, and returns up to `limit` bytes that have arrived. At the end, the result is empty.
fn read_some(limit: usize) -> Result<Vec<u8>> {
    let mut part = vec![0; limit];
    loop {
        match rustix::io::read(stdin(), &mut part) {
            Ok(count) => {
                part.truncate(count);
                return Ok(part);
            }
            // Another program has made the input non-blocking.
            Err(Errno::AGAIN) => drop(poll(&mut [PollFd::from_borrowed_fd(stdin(), PollFlags::IN)], None)),
            Err(Errno::INTR) => {}
            Err(error) => {
                return Err(Failure::failed(format!(
                    "standard input cannot be read: {}",
                    reason(&error.into())
                )));
            }
        }
    }
}

/// The lines of the input, without their LF or CRLF, and without a byte order mark.
///
/// Text in UTF-16 or UTF-32 becomes UTF-8, and all other bytes stay as they are.
pub(super) struct Lines<R> {
    read: R,
    /// The limit of a line, in bytes.
    longest: usize,
    decoding: Decoding,
    /// The beginning of the next line.
    rest: Vec<u8>,
    has_ended: bool,
    /// It is reported after the lines before it, so that the error names the right one.
    damage: Option<Failure>,
}

enum Decoding {
    Unknown,
    Bytes,
    Text(Decoder),
}

pub(super) fn input_lines(longest: usize) -> Lines<impl FnMut() -> Result<Vec<u8>>> {
    Lines::new(|| read_some(PART), longest)
}

impl<R: FnMut() -> Result<Vec<u8>>> Lines<R> {
    fn new(read: R, longest: usize) -> Self {
        Self { read, longest, decoding: Decoding::Unknown, rest: Vec::new(), has_ended: false, damage: None }
    }

    /// The lines that have arrived together. The result is empty at the end.
    pub(super) fn next_batch(&mut self) -> Result<Vec<Vec<u8>>> {
        let mut searched = 0;
        // A line that is too long may never end.
        while !self.rest[searched..].contains(&b'\n')
            && !self.has_ended
            && self.rest.len() <= self.longest + 1
        {
            self.damage.take().map_or(Ok(()), Err)?;
            searched = self.rest.len();
            self.read_part()?;
        }
        let end = self.rest.iter().rposition(|byte| *byte == b'\n').map_or(self.rest.len(), |at| at + 1);
        let rest = self.rest.split_off(end);
        let whole = mem::replace(&mut self.rest, rest);
        let without_ending = |line: &[u8]| {
            let line = line.strip_suffix(b"\n").unwrap_or(line);
            line.strip_suffix(b"\r").unwrap_or(line).to_vec()
        };
        let lines: Vec<_> = whole.split_inclusive(|byte| *byte == b'\n').map(without_ending).collect();
        // The other lines are shorter than one part.
        if lines.first().is_some_and(|line| line.len() > self.longest) {
            return Err(Failure::failed(format!(
                "the line is longer than {} bytes, the limit of a publication",
                self.longest
            )));
        }
        Ok(lines)
    }

    fn read_part(&mut self) -> Result<()> {
        let mut part = (self.read)()?;
        self.has_ended = part.is_empty();
        if matches!(self.decoding, Decoding::Unknown) {
            self.choose_encoding(&mut part)?;
        }
        let Decoding::Text(decoder) = &mut self.decoding else {
            self.rest.extend(part);
            return Ok(());
        };
        let mut text = String::new();
        if decoder.decode(&part, self.has_ended, &mut text).is_err() {
            let flaw = format!(
                "the input begins as {}, but this line is invalid; save it as UTF-8",
                decoder.encoding
            );
            (self.damage, self.has_ended) = (Some(Failure::failed(flaw)), false);
        }
        self.rest.extend(text.into_bytes());
        Ok(())
    }

    /// Reads on to the end of the first line, and removes the byte order mark from `start`.
    fn choose_encoding(&mut self, start: &mut Vec<u8>) -> Result<()> {
        while !self.has_ended && !start.contains(&b'\n') && start.len() < PART {
            let more = (self.read)()?;
            self.has_ended = more.is_empty();
            start.extend(more);
        }
        let (encoding, mark) = Encoding::of(start);
        let is_text = encoding != Encoding::Utf8 && (mark > 0 || is_text(start, encoding));
        self.decoding = if is_text { Decoding::Text(Decoder::new(encoding)) } else { Decoding::Bytes };
        start.drain(..mark);
        Ok(())
    }
}

/// Whether input without a mark is UTF-16. Binary lines can begin with a zero byte too.
fn is_text(start: &[u8], encoding: Encoding) -> bool {
    let mut text = String::new();
    if Decoder::new(encoding).decode(start, false, &mut text).is_err() {
        return false;
    }
    let (line, has_ending) = text.split_once('\n').map_or((text.as_str(), false), |(line, _)| (line, true));
    let is_only_line = !start.contains(&b'\n') && line.len() > 1 && line.is_ascii();
    (has_ending || is_only_line) && line.chars().all(|it| it.is_whitespace() || is_printable(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_may_arrive_in_pieces_of_any_size() {
        // In UTF-16, U+010A contains the byte of a line feed.
        let lines = ["order 1", "", "\u{10a} \u{1f600}", "last"];
        let text = format!("\u{feff}{}", lines.join("\r\n"));
        let encoded: [Vec<u8>; 5] = [
            text.clone().into_bytes(),
            text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            text.chars().flat_map(|it| u32::from(it).to_le_bytes()).collect(),
            text.chars().flat_map(|it| u32::from(it).to_be_bytes()).collect(),
        ];
        for (data, size) in encoded.iter().flat_map(|data| [1, 3, 1000].map(|size| (data, size))) {
            let mut parts = data.chunks(size);
            let mut input = Lines::new(|| Ok(parts.next().unwrap_or_default().to_vec()), 100);

            let batches =
                std::iter::from_fn(|| Some(input.next_batch().unwrap()).filter(|batch| !batch.is_empty()));

            assert_eq!(batches.flatten().collect::<Vec<_>>(), lines.map(str::as_bytes));
        }
    }
}
