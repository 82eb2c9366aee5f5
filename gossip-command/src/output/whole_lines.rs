//! Writes to an output that may be full for a while. Each line is either complete or dropped.

use std::io;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{FileType, OFlags, fcntl_getfl, fcntl_setfl, fstat};
use rustix::io::Errno;
use rustix::stdio::stdout;

pub(super) trait Sink {
    fn write(&mut self, data: &[u8]) -> io::Result<usize>;

    /// `None` unless it is a regular file.
    fn size(&self) -> Option<u64>;
}

pub(super) struct StandardOutput(());

impl StandardOutput {
    pub(super) fn new() -> Self {
        let output = Self(());
        if output.size().is_some() {
            // Without O_APPEND, the first line after logrotate's copytruncate would follow a run of zero bytes.
            let _ = fcntl_getfl(stdout()).and_then(|flags| fcntl_setfl(stdout(), flags | OFlags::APPEND));
        }
        output
    }
}

impl Sink for StandardOutput {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        loop {
            match rustix::io::write(stdout(), data) {
                // Another program that shares the output has made it non-blocking.
                Err(Errno::AGAIN) => {
                    let _ = poll(&mut [PollFd::from_borrowed_fd(stdout(), PollFlags::OUT)], None);
                }
                Err(Errno::INTR) => {}
                result => return Ok(result?),
            }
        }
    }

    fn size(&self) -> Option<u64> {
        let status = fstat(stdout()).ok()?;
        FileType::from_raw_mode(status.st_mode).is_file().then(|| status.st_size.try_into().ok())?
    }
}

pub(super) struct WholeLines<S> {
    sink: S,
    /// The end of a line that was cut off.
    rest: Vec<u8>,
    size_at_cut: Option<u64>,
}

impl<S: Sink> WholeLines<S> {
    pub(super) fn new(sink: S) -> Self {
        Self { sink, rest: Vec::new(), size_at_cut: None }
    }

    /// Fails if the line is lost. A line that was begun is finished before the next one.
    pub(super) fn write(&mut self, line: &str) -> io::Result<()> {
        let was_emptied = !self.rest.is_empty() && self.sink.size() < self.size_at_cut;
        if !was_emptied {
            self.write_rest()?;
        }
        self.rest = format!("{line}\n").into_bytes();
        match self.write_rest() {
            Err(error) if self.rest.len() > line.len() => {
                self.rest.clear();
                Err(error)
            }
            _ => Ok(()),
        }
    }

    fn write_rest(&mut self) -> io::Result<()> {
        while !self.rest.is_empty() {
            let written = self.sink.write(&self.rest).inspect_err(|_| self.size_at_cut = self.sink.size())?;
            self.rest.drain(..written);
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    /// A file, and the bytes that its disk has left.
    #[derive(Clone)]
    pub(in crate::output) struct Disk(Arc<Mutex<(Vec<u8>, usize)>>);

    impl Disk {
        pub(in crate::output) fn with_room(room: usize) -> Self {
            Self(Arc::new(Mutex::new((Vec::new(), room))))
        }

        pub(in crate::output) fn set_room(&self, room: usize) {
            self.0.lock().1 = room;
        }

        pub(in crate::output) fn content(&self) -> String {
            String::from_utf8(self.0.lock().0.clone()).unwrap()
        }
    }

    impl Sink for Disk {
        fn write(&mut self, data: &[u8]) -> io::Result<usize> {
            let (content, room) = &mut *self.0.lock();
            let count = data.len().min(*room);
            content.extend_from_slice(&data[..count]);
            *room -= count;
            if count == 0 { Err(Errno::NOSPC.into()) } else { Ok(count) }
        }

        fn size(&self) -> Option<u64> {
            self.0.lock().0.len().try_into().ok()
        }
    }

    fn full_in_the_second_line() -> (Disk, WholeLines<Disk>) {
        let disk = Disk::with_room(12);
        let mut output = WholeLines::new(disk.clone());
        output.write("first line").unwrap();
        output.write("second line").unwrap();
        output.write("third line").unwrap_err();
        assert_eq!(disk.content(), "first line\ns");
        disk.set_room(1000);
        (disk, output)
    }

    #[test]
    fn a_line_that_was_cut_off_is_finished_first() {
        let (disk, mut output) = full_in_the_second_line();
        output.write("fourth line").unwrap();
        assert_eq!(disk.content(), "first line\nsecond line\nfourth line\n");
    }

    #[test]
    fn a_file_that_was_emptied_begins_with_a_whole_line() {
        let (disk, mut output) = full_in_the_second_line();
        disk.0.lock().0.clear();
        output.write("fourth line").unwrap();
        assert_eq!(disk.content(), "fourth line\n");
    }
}
