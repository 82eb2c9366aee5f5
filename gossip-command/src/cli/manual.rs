//! The manual page: the commands and their options from the parser, and the other sections from `manual.txt`.

use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use clap::{Arg, ArgAction};
use nix::sys::signal::Signal;

use super::parser::{ABOUT, definition, description};
use super::statuses;
use crate::base::failure::{DONE, INTERRUPTED};
use crate::base::signals::{self, Interception};
use crate::config::variables::VARIABLES;
use crate::output::stdout::Stdout;
use crate::output::terminal;

/// Paragraphs with an empty line between them. Each is a `# HEADING`, or a term with its explanation in the next lines.
const SECTIONS: &str = include_str!("manual.txt");

enum Part {
    Section(&'static str),
    Command(String),
    Paragraph(String),
    /// Its line breaks stay.
    Lines(String),
    Entry(String, String),
}

pub(super) fn run(out: &mut Stdout) -> u8 {
    let parts = parts();
    if !out.is_terminal {
        out.text(&as_troff(&parts));
        return DONE;
    }
    show_in_pager(&as_troff(&parts)).unwrap_or_else(|| {
        out.text(&as_plain_text(&parts));
        DONE
    })
}

/// `None` if the program `man` is missing, or has failed.
fn show_in_pager(page: &str) -> Option<u8> {
    // In a pager, Ctrl-C only cancels a search. If this process ended, the pager would lose the terminal.
    let (interrupt, interrupts) = mpsc::sync_channel(1);
    let _interception = Interception::new(move |signal| match signal {
        Signal::SIGINT => drop(interrupt.try_send(())),
        _ => signals::exit(signals::status_of(signal)),
    });
    let mut man =
        signals::unblocked(|| Command::new("man").args(["-l", "-"]).stdin(Stdio::piped()).spawn()).ok()?;
    // The reader may close the page before its end.
    let _ = man.stdin.take()?.write_all(page.as_bytes());
    if man.wait().ok()?.success() {
        return Some(DONE);
    }
    // The thread that receives the signal may not have run yet.
    interrupts.recv_timeout(Duration::from_millis(500)).ok().map(|()| INTERRUPTED)
}

fn parts() -> Vec<Part> {
    let mut parts = vec![
        Part::Section("NAME"),
        Part::Paragraph("gossip - run a gossip node, or inspect and control a running one".to_owned()),
        Part::Section("SYNOPSIS"),
        Part::Paragraph("gossip COMMAND [options]".to_owned()),
        Part::Section("DESCRIPTION"),
        Part::Paragraph(ABOUT.to_owned()),
        Part::Section("COMMANDS"),
    ];
    let mut root = definition();
    root.build();
    add_commands("gossip", &root, &mut parts);
    for paragraph in SECTIONS.trim_end().split("\n\n") {
        let (first, rest) = paragraph.split_once('\n').unwrap_or((paragraph, ""));
        parts.push(
            first
                .strip_prefix("# ")
                .map_or_else(|| Part::Entry(first.to_owned(), rest.replace('\n', " ")), Part::Section),
        );
    }
    parts.push(Part::Section("ENVIRONMENT"));
    let variables = VARIABLES.into_iter().chain([("GOSSIP_AGENT", "the agent that commands talk to")]);
    parts.extend(variables.map(|(name, about)| Part::Entry(name.to_owned(), about.to_owned())));
    parts.push(Part::Section("EXIT STATUS"));
    parts.extend(
        statuses::ALL.iter().map(|(status, about)| Part::Entry(status.to_string(), (*about).to_owned())),
    );
    parts
}

fn add_commands(path: &str, parent: &clap::Command, parts: &mut Vec<Part>) {
    for command in parent.get_subcommands() {
        let path = format!("{path} {}", command.get_name());
        let places: String =
            command.get_positionals().map(|argument| format!(" {}", place_of(argument))).collect();
        parts.extend([Part::Command(format!("{path}{places}")), Part::Lines(description(command))]);
        for option in command.get_arguments() {
            let Some(name) = option.get_long().filter(|name| *name != "help") else { continue };
            let value = if option.get_action().takes_values() {
                format!(" {}", place_of(option))
            } else {
                String::new()
            };
            parts.push(Part::Entry(
                format!("--{name}{value}"),
                option.get_help().map(ToString::to_string).unwrap_or_default(),
            ));
        }
        add_commands(&path, command, parts);
    }
}

fn place_of(argument: &Arg) -> String {
    let choices: Vec<_> =
        argument.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
    let name = argument.get_value_names().and_then(<[_]>::first).filter(|_| choices.is_empty());
    let name = name.map_or_else(|| choices.join("|"), ToString::to_string);
    match argument.get_action() {
        _ if !argument.is_positional() => name,
        ArgAction::Append => format!("{name}..."),
        _ if argument.is_required_set() => name,
        _ => format!("[{name}]"),
    }
}

fn as_troff(parts: &[Part]) -> String {
    let mut page = format!(".TH GOSSIP 1 \"\" \"gossip {}\" \"User Commands\"\n", env!("CARGO_PKG_VERSION"));
    page.extend(parts.iter().map(|part| match part {
        Part::Section(heading) => format!(".SH {heading}\n"),
        Part::Command(line) => format!(".SS {}\n", escape(line)),
        Part::Paragraph(text) => escape(text) + "\n",
        Part::Lines(text) => {
            format!(".nf\n{}.fi\n", text.lines().map(|line| escape(line) + "\n").collect::<String>())
        }
        Part::Entry(term, text) => format!(".TP\n.B {}\n{}\n", escape(term), escape(text)),
    }));
    page
}

fn escape(text: &str) -> String {
    let text = text.replace('\\', "\\e").replace('-', "\\-").replace('\'', "\\(aq").replace('`', "\\(ga");
    if text.starts_with('.') { format!("\\&{text}") } else { text }
}

/// For a terminal without the program `man`.
fn as_plain_text(parts: &[Part]) -> String {
    let width = terminal::size().0.clamp(40, 120);
    let fill = |text: &str, columns: usize| {
        let indent = " ".repeat(columns);
        let options = textwrap::Options::new(width).initial_indent(&indent).subsequent_indent(&indent);
        textwrap::fill(text, options.word_splitter(textwrap::WordSplitter::NoHyphenation)) + "\n"
    };
    let texts = parts.iter().map(|part| match part {
        Part::Section(heading) => format!("\n{heading}\n"),
        Part::Command(line) => format!("\n{}", fill(line, 2)),
        Part::Paragraph(text) | Part::Lines(text) => fill(text, 8),
        Part::Entry(term, text) => fill(term, 4) + &fill(text, 8),
    });
    texts.collect::<String>().trim_start().to_owned()
}
