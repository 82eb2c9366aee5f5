//! Reads the body of a response: whole, or line by line.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::LocalBoxStream;
use tokio::runtime::LocalRuntime;
use tokio::time::timeout;

/// The most bytes of a body, or of one of its lines.
const LIMIT: usize = 64 << 20;

pub(super) type Pieces = LocalBoxStream<'static, io::Result<Bytes>>;

pub(super) struct Body<'a> {
    runtime: &'a LocalRuntime,
    pieces: Pieces,
    /// The limit for each piece.
    timeout: Duration,
    buffer: Vec<u8>,
    /// The end of the lines that were returned.
    start: usize,
}

impl<'a> Body<'a> {
    pub(super) fn new(runtime: &'a LocalRuntime, pieces: Pieces, timeout: Duration) -> Self {
        Self { runtime, pieces, timeout, buffer: Vec::new(), start: 0 }
    }

    /// Returns false at the end.
    fn read_piece(&mut self) -> io::Result<bool> {
        self.buffer.drain(..self.start);
        self.start = 0;
        if self.buffer.len() > LIMIT {
            return Err(io::Error::other(format!("the response is longer than {} MiB", LIMIT >> 20)));
        }
        let next = self.runtime.block_on(async { timeout(self.timeout, self.pieces.next()).await });
        let piece = next.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?.transpose()?;
        Ok(piece.map(|piece| self.buffer.extend_from_slice(&piece)).is_some())
    }

    pub(super) fn read_all(mut self) -> io::Result<Vec<u8>> {
        while self.read_piece()? {}
        Ok(self.buffer)
    }

    /// The next line without its line feed. It fails at the end, even in the middle of a line.
    pub(super) fn read_line(&mut self) -> io::Result<&[u8]> {
        let mut searched = 0;
        let length = loop {
            let rest = &self.buffer[self.start + searched..];
            if let Some(at) = rest.iter().position(|byte| *byte == b'\n') {
                break searched + at;
            }
            searched += rest.len();
            if !self.read_piece()? {
                return Err(incomplete());
            }
        };
        let start = self.start;
        self.start += length + 1;
        Ok(&self.buffer[start..start + length])
    }

    /// Whether [`read_line`](Self::read_line) would return without waiting.
    pub(super) fn has_line(&self) -> bool {
        self.buffer[self.start..].contains(&b'\n')
    }
}

pub(super) fn incomplete() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the response is incomplete")
}
