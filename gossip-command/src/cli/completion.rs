//! Shell completion: small scripts that get their candidates from `gossip __complete`.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;

use clap::{Arg, ArgAction};
use regex_lite::{Captures, Regex};

use super::arguments::Target;
use super::client::Agent;
use super::members::pools_of;
use super::parser::{about, definition};
use crate::base::failure::DONE;
use crate::base::text::Text;
use crate::config::files::with_home;
use crate::output::characters::clean;
use crate::output::stdout::Stdout;

/// It tells the shell to complete a path itself.
const FILES: &str = ":files";

/// A word and its description.
type Candidate = (String, String);
/// The values of the options that are on the line so far.
type Typed = BTreeMap<String, String>;

pub(super) fn print_script(shell: &str, out: &mut Stdout) -> u8 {
    out.text(match shell {
        "bash" => include_str!("completion/gossip.bash"),
        "zsh" => include_str!("completion/gossip.zsh"),
        _ => include_str!("completion/gossip.fish"),
    });
    DONE
}

/// Prints the completions of the last word, one in each line, with a tab and a description.
pub(super) fn answer(words: &[OsString], out: &mut Stdout) -> u8 {
    let mut words: Vec<_> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let current = words.pop().unwrap_or_default();
    for (word, about) in candidates(&words, current.starts_with('-')) {
        if word == FILES || word.starts_with(&current) {
            out.line(format!("{word}\t{about}").trim_end());
        }
    }
    DONE
}

fn candidates(before: &[String], wants_option: bool) -> Vec<Candidate> {
    let mut root = definition();
    root.build();
    let (mut command, mut option, mut given, mut typed) = (&root, None::<&Arg>, 0, Typed::new());
    for word in before {
        if let Some(name) = option.take().and_then(Arg::get_long) {
            typed.insert(name.to_owned(), expanded(word));
        } else if let Some((name, value)) = word.strip_prefix("--").and_then(|rest| rest.split_once('=')) {
            typed.insert(name.to_owned(), expanded(value));
        } else if word.starts_with('-') {
            let is_named =
                |it: &&Arg| it.get_long().is_some_and(|name| word.strip_prefix("--") == Some(name));
            option = command.get_arguments().find(is_named).filter(|it| it.get_action().takes_values());
        } else if let Some(below) = command.find_subcommand(word) {
            (command, given) = (below, 0);
        } else {
            given += 1;
        }
    }
    if let Some(option) = option {
        return values_of(option, &typed);
    }
    if wants_option {
        return command.get_arguments().flat_map(names_of).collect();
    }
    if command.has_subcommands() {
        return command.get_subcommands().map(|below| (below.get_name().to_owned(), about(below))).collect();
    }
    let repeated =
        || command.get_positionals().last().filter(|it| matches!(it.get_action(), ArgAction::Append));
    command.get_positionals().nth(given).or_else(repeated).map(|it| values_of(it, &typed)).unwrap_or_default()
}

fn names_of(option: &Arg) -> impl Iterator<Item = Candidate> {
    let names = option
        .get_short()
        .map(|it| format!("-{it}"))
        .into_iter()
        .chain(option.get_long().map(|it| format!("--{it}")));
    names.map(|name| (name, option.get_help().map(ToString::to_string).unwrap_or_default()))
}

/// A word without quotes, and with the values of `~` and variables. Shells pass it as it was typed.
fn expanded(word: &str) -> String {
    let Some(parts) = shlex::split(word) else { return word.to_owned() };
    let text = with_home(&parts.join(" ")).to_string_lossy().into_owned();
    let value = |found: &Captures<'_>| {
        env::var(found[1].trim_matches(['{', '}'])).unwrap_or_else(|_| found[0].to_owned())
    };
    Regex::new(r"\$(\w+|\{\w+\})")
        .map_or_else(|_| text.clone(), |variable| variable.replace_all(&text, value).into_owned())
}

fn values_of(argument: &Arg, typed: &Typed) -> Vec<Candidate> {
    let kind = argument.get_value_names().and_then(<[_]>::first).map(|name| name.as_str());
    if matches!(kind, Some("FILE" | "PATH" | "WHERE")) {
        return vec![(FILES.to_owned(), String::new())];
    }
    if argument.get_id() == "to" {
        return members(typed).unwrap_or_default();
    }
    argument.get_possible_values().iter().map(|value| (value.get_name().to_owned(), String::new())).collect()
}

/// The members that the options so far select. `None` if no agent responds.
fn members(typed: &Typed) -> Option<Vec<Candidate>> {
    let option = |name: &str| typed.get(name).map(|value| Text::from(value.as_str()));
    let agent = Agent::find(&Target { agent: option("agent"), token_file: option("token-file") }).ok()?;
    let id = typed.get("pool").map(|id| id.parse()).transpose().ok()?;
    let pools = pools_of(&agent, &agent.snapshot().ok()?, id).ok()?;
    let rows = pools.iter().flat_map(|pool| pool.members.iter().chain(&pool.gone));
    let describe = |row: &crate::base::json::Object| {
        clean(&format!("{}, {}", row.shown("state"), row.shown("endpoint"))).into_owned()
    };
    Some(rows.map(|row| (row.shown("name"), describe(row))).filter(|(name, _)| is_safe(name)).collect())
}

/// Names come from the network, so only those that mean nothing to a shell are completed.
fn is_safe(name: &str) -> bool {
    !name.is_empty()
        && !name.starts_with(':')
        && name.chars().all(|it| it.is_ascii_alphanumeric() || "_.:@%+/-".contains(it))
}
