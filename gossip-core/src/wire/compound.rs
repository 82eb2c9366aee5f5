//! Several messages in one: `07`, how many, the length of each, then the messages.

use super::error::Refused;
use super::limits::{COMPOUND_PART_MAX, COMPOUND_PARTS_MAX};
use super::message::MessageType;

/// Appends as many of the first `parts` as a compound can hold, at least one, and returns their number. A
/// single part is written without a compound, even if it is too long for one. memberlist before 0.2.4 reads
/// only [`COMPOUND_PARTS_SAFE`](super::limits::COMPOUND_PARTS_SAFE) parts.
pub fn write(parts: &[impl AsRef<[u8]>], out: &mut Vec<u8>) -> usize {
    let fits = |part: &[u8]| (1..=COMPOUND_PART_MAX).contains(&part.len());
    let count = parts.iter().take(COMPOUND_PARTS_MAX).take_while(|part| fits(part.as_ref())).count().max(1);
    match parts.get(..count) {
        None => return 0,
        Some([alone]) => out.extend_from_slice(alone.as_ref()),
        Some(parts) => {
            out.extend_from_slice(&[MessageType::Compound as u8, count as u8]);
            let lengths = out.len();
            out.resize(lengths + 2 * count, 0);
            let (lengths, _) = out.get_mut(lengths..).unwrap_or_default().as_chunks_mut();
            for (length, part) in lengths.iter_mut().zip(parts) {
                *length = (part.as_ref().len() as u16).to_be_bytes();
            }
            for part in parts {
                out.extend_from_slice(part.as_ref());
            }
        }
    }
    count
}

/// Reads the table of lengths. `body` follows the type byte.
pub fn parts(body: &[u8]) -> Result<Parts<'_>, Refused> {
    let (&count, rest) = body.split_first().ok_or(Refused::CompoundTruncated)?;
    let (lengths, messages) =
        rest.split_at_checked(2 * usize::from(count)).ok_or(Refused::CompoundTruncated)?;
    Ok(Parts { lengths, messages })
}

/// An iterator over the messages of a compound message.
#[derive(Debug, Clone)]
pub struct Parts<'a> {
    lengths: &'a [u8],
    messages: &'a [u8],
}

impl Parts<'_> {
    /// How many parts remain. After the end of the iterator: how many are cut off.
    pub fn left(&self) -> usize {
        self.lengths.len() / 2
    }
}

impl<'a> Iterator for Parts<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (len, lengths) = self.lengths.split_first_chunk()?;
        let (part, messages) = self.messages.split_at_checked(u16::from_be_bytes(*len).into())?;
        self.lengths = lengths;
        self.messages = messages;
        Some(part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_is_written_in_runs() {
        let list = vec![[8, 1]; 600];
        let mut rest = &list[..];
        let mut runs = Vec::new();

        while !rest.is_empty() {
            let taken = write(rest, &mut Vec::new());
            runs.push(taken);
            rest = &rest[taken..];
        }

        assert_eq!(runs, [255, 255, 90]);
    }

    #[test]
    fn a_part_that_fits_no_compound_ends_the_run_and_is_written_alone() {
        let list = [vec![8], vec![8], vec![8; 65_536], vec![8]];
        let mut out = Vec::new();

        assert_eq!(write(&list, &mut Vec::new()), 2);
        assert_eq!(write(&list[2..], &mut out), 1);
        assert_eq!(out.len(), 65_536);
        assert_eq!(write(&[[0u8; 0]; 0], &mut Vec::new()), 0);
    }
}
