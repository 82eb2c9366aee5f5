//! Colours, spinners and errors: what differs between a terminal and a pipe.

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;
use std::{env, mem};

use gossip_core::hide_keys;
use indicatif::{ProgressBar, ProgressFinish};
use parking_lot::Mutex;
use rustix::fs::{Mode, OFlags};

use super::characters::{Repertoire, clean};

/// The spinner that is showing, which must make room for other lines.
static SPINNER: Mutex<Option<ProgressBar>> = Mutex::new(None);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    Good,
    Bad,
    Warn,
    Quiet,
    Strong,
    News,
    Plain,
}

impl Style {
    pub(crate) fn paint(self, text: &str, has_colour: bool) -> String {
        // The parameters of SGR in ECMA-48.
        let parameter = match self {
            Self::Good => 32,
            Self::Bad => 31,
            Self::Warn => 33,
            Self::Quiet => 2,
            Self::Strong => 1,
            Self::News => 36,
            Self::Plain => return text.to_owned(),
        };
        if has_colour { format!("\x1b[{parameter}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// Whether the stream is a terminal that understands escape sequences.
pub(crate) fn is_screen(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && env::var_os("TERM").is_none_or(|name| name != "dumb")
}

pub(crate) fn has_colour(stream: &impl IsTerminal) -> bool {
    env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) && is_screen(stream)
}

/// The columns and the lines of the terminal at standard output.
pub(crate) fn size() -> (usize, usize) {
    let found = rustix::termios::tcgetwinsize(io::stdout()).map_or((0, 0), |size| (size.ws_col, size.ws_row));
    let choose = |variable, found: u16, default| {
        let given = env::var(variable).ok().and_then(|text| text.parse().ok());
        [given.unwrap_or(0), usize::from(found)].into_iter().find(|size| *size > 0).unwrap_or(default)
    };
    (choose("COLUMNS", found.0, 80), choose("LINES", found.1, 24))
}

/// Otherwise a socket would get the number of a closed stream, and receive its output.
pub(crate) fn open_closed_streams() {
    use std::os::fd::AsRawFd;

    while let Ok(null) = rustix::fs::open("/dev/null", OFlags::RDWR, Mode::empty())
        && gossip_os::is_standard_stream(null.as_raw_fd())
    {
        mem::forget(null);
    }
}

/// Prints a line to standard error. A command keeps its exit status if that fails.
pub(crate) fn note(text: &str) {
    let line = format!("{}\n", Repertoire::of_locale().encode(text));
    let write = || drop(io::stderr().write_all(line.as_bytes()));
    let spinner = SPINNER.lock().clone();
    match spinner {
        Some(spinner) => spinner.suspend(write),
        None => write(),
    }
}

/// Prints an error. It may quote a setting into which an encryption key has slipped.
pub(crate) fn complain(text: impl Display) {
    let prefix = Style::Bad.paint("gossip:", has_colour(&io::stderr()));
    note(&format!("{prefix} {}", hide_keys(&clean(&text.to_string()))));
}

pub(crate) fn warn(text: impl Display) {
    complain(format_args!("warning: {text}"));
}

/// Shows a spinner on a terminal while `work` runs.
pub(crate) fn with_spinner<T>(text: &'static str, work: impl FnOnce() -> T) -> T {
    let is_wanted = has_colour(&io::stderr()) && Repertoire::of_locale() == Repertoire::Unicode;
    if !is_wanted {
        return work();
    }
    let spinner = ProgressBar::new_spinner().with_message(text).with_finish(ProgressFinish::AndClear);
    spinner.enable_steady_tick(Duration::from_millis(100));
    *SPINNER.lock() = Some(spinner.clone());
    let result = work();
    *SPINNER.lock() = None;
    spinner.finish_and_clear();
    result
}
