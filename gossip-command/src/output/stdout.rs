//! The standard output of a command.

use std::io::{self, IsTerminal};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use super::characters::Repertoire;
use super::terminal::has_colour;
use crate::base::failure::{Failure, Result, reason};

const BUFFER: usize = 64 << 10;

/// A write never fails here. The first error is kept for [`flush`](Self::flush), and the later output is dropped.
///
/// It bypasses `io::Stdout`, which reports success for a file descriptor that isn't open for writing.
pub(crate) struct Stdout {
    buffer: Vec<u8>,
    error: Option<Errno>,
    is_held: bool,
    pub(crate) is_terminal: bool,
    pub(crate) has_colour: bool,
}

impl Stdout {
    pub(crate) fn new() -> Self {
        let (is_terminal, has_colour) = (io::stdout().is_terminal(), has_colour(&io::stdout()));
        Self { buffer: Vec::new(), error: None, is_held: false, is_terminal, has_colour }
    }

    pub(crate) fn bytes(&mut self, data: &[u8]) {
        self.buffer.extend_from_slice(data);
        if !self.is_held && (self.buffer.len() >= BUFFER || self.is_terminal) {
            self.write_buffer();
        }
    }

    pub(crate) fn text(&mut self, text: &str) {
        self.bytes(Repertoire::of_locale().encode(text).as_bytes());
    }

    pub(crate) fn line(&mut self, text: impl AsRef<str>) {
        self.buffer.extend_from_slice(Repertoire::of_locale().encode(text.as_ref()).as_bytes());
        self.bytes(b"\n");
    }

    /// Keeps the output back until the next `flush`, so that the command can still [`discard`](Self::discard) it.
    pub(crate) fn hold(&mut self) {
        self.is_held = true;
    }

    pub(crate) fn discard(&mut self) {
        self.buffer.clear();
    }

    /// A reader that ends early, as `head` does, must not change the exit status.
    pub(crate) fn flush(&mut self) -> Result<()> {
        self.write_buffer();
        match self.error {
            None | Some(Errno::PIPE) => Ok(()),
            Some(error) => {
                Err(Failure::failed(format!("the output cannot be written: {}", reason(&error.into()))))
            }
        }
    }

    /// Whether a write has shown that the reader has gone.
    pub(crate) fn is_closed(&self) -> bool {
        self.error == Some(Errno::PIPE)
    }

    /// The same, without a write.
    pub(crate) fn has_hung_up(&self) -> bool {
        // Errors and hang-ups are reported without being requested (poll(2)).
        let mut asked = [PollFd::from_borrowed_fd(rustix::stdio::stdout(), PollFlags::empty())];
        poll(&mut asked, Some(&Timespec::default())).is_ok_and(|count| count > 0)
    }

    fn write_buffer(&mut self) {
        let mut rest = &self.buffer[..];
        while !rest.is_empty() && self.error.is_none() {
            match rustix::io::write(io::stdout(), rest) {
                Ok(written) => rest = &rest[written..],
                Err(Errno::INTR) => {}
                Err(error) => self.error = Some(error),
            }
        }
        self.buffer.clear();
    }
}
