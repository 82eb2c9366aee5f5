//! Parses the command line. It lays out the help, and turns clap's errors into one line.

use std::any::TypeId;
use std::ffi::OsString;

use clap::builder::{StringValueParser, TypedValueParser};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, FromArgMatches, Subcommand};

use super::arguments::Command;
use super::statuses;
use crate::base::failure::{Failure, Result};
use crate::base::text::{VALUE_MARK, quoted};
use crate::config::variables::VARIABLES;

pub(super) const ABOUT: &str = "Run a gossip node, or inspect and control a running one.";

/// The first command of each group in the help.
const GROUPS: [(&str, &str); 4] =
    [("agent", "run"), ("members", "inspect"), ("send", "send"), ("join", "administer")];

pub(super) enum Parsed {
    Command(Command),
    /// The help, or the version.
    Text(String),
}

/// The whole command line.
pub(super) fn definition() -> clap::Command {
    root().mut_subcommands(with_help)
}

/// Completes only the command with this name, because the others would cost a tenth of a short command's time.
fn definition_for(name: Option<&OsString>) -> clap::Command {
    let root = root();
    match name.and_then(|name| name.to_str()).filter(|name| root.find_subcommand(name).is_some()) {
        Some(name) => root.mut_subcommand(name, with_help),
        None => root,
    }
}

fn root() -> clap::Command {
    let root = Command::augment_subcommands(clap::Command::new("gossip"));
    let mut list = String::new();
    for command in root.get_subcommands() {
        let name = command.get_name();
        list.extend(
            GROUPS.iter().filter(|(first, _)| *first == name).map(|(_, group)| format!("\n{group}:\n")),
        );
        list += &format!("  {name:<12}{}\n", about(command));
    }
    let help = Arg::new("help").short('h').long("help").global(true).action(ArgAction::Help);
    root.help_template(format!("usage: {{usage}}\n\n{ABOUT}\n{list}\noptions:\n{{options}}{{after-help}}"))
        .override_usage("gossip [-h] [--version] COMMAND ...")
        .after_help("options and exit statuses: see gossip COMMAND --help")
        .version(env!("CARGO_PKG_VERSION"))
        .disable_version_flag(true)
        .disable_help_flag(true)
        .disable_help_subcommand(true)
        .arg(help.help("show this help").display_order(usize::MAX))
        .arg(Arg::new("version").long("version").action(ArgAction::Version).help("show the version"))
        .subcommand_required(true)
        .args_override_self(true)
        .no_binary_name(true)
        .bin_name("gossip")
}

pub(super) fn about(command: &clap::Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

/// The command's line in the list as a sentence, and what follows it.
pub(super) fn description(command: &clap::Command) -> String {
    let mut sentence = about(command) + ".";
    sentence[..1].make_ascii_uppercase();
    command.get_before_help().map_or_else(|| sentence.clone(), |more| format!("{sentence}\n{more}"))
}

fn with_help(command: clap::Command) -> clap::Command {
    let end = match command.get_name() {
        "keys" => "options and exit statuses: see gossip keys ACTION --help".to_owned(),
        "agent" => {
            let variables: String =
                VARIABLES.iter().map(|(name, about)| format!("  {name:<26}{about}\n")).collect();
            format!("environment:\n{variables}\n{}", statuses::of_command("agent"))
        }
        name => statuses::of_command(name),
    };
    let template = format!("usage: {{usage}}\n\n{}\n\n{{all-args}}{{after-help}}", description(&command));
    let takes_numbers = |argument: Arg| {
        let takes_value = argument.get_action().takes_values();
        argument.allow_negative_numbers(takes_value)
    };
    let command = command.mut_args(takes_numbers).mut_args(without_mark);
    command.help_template(template).after_help(end).mut_subcommands(with_help)
}

/// `Text` removes the mark itself.
fn without_mark(argument: Arg) -> Arg {
    if argument.get_value_parser().type_id() != TypeId::of::<String>()
        || !argument.get_possible_values().is_empty()
    {
        return argument;
    }
    argument.value_parser(StringValueParser::new().map(|text| text.replace(VALUE_MARK, "")))
}

pub(super) fn parse(words: &[OsString]) -> Result<Parsed> {
    // The usual error for an unknown option could quote the token.
    for word in words.iter().map(|word| word.to_string_lossy()).take_while(|word| word != "--") {
        if let Some(option @ ("--token" | "--read-token")) = word.split('=').next() {
            let text =
                format!("there is no {option}, because all users can see a command line; use {option}-file");
            return Err(Failure::usage(format!("{text}; see gossip --help")));
        }
    }
    match definition_for(words.first())
        .try_get_matches_from(words.iter().map(marked_if_value))
        .and_then(|matches| Command::from_arg_matches(&matches))
    {
        Ok(command) => Ok(Parsed::Command(command)),
        Err(error) if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) => {
            Ok(Parsed::Text(error.to_string()))
        }
        Err(error) => Err(usage_error(&error, words)),
    }
}

/// clap takes each word that begins with a dash for an option. But no option's name has a space, and `-.5` is a number.
fn marked_if_value(word: &OsString) -> OsString {
    let text = word.to_string_lossy();
    let name = if text.starts_with("--") { text.split('=').next().unwrap_or_default() } else { &text };
    let is_value = text.starts_with('-') && (name.contains(' ') || text.starts_with("-."));
    let mut marked = OsString::from(if is_value { VALUE_MARK } else { "" });
    marked.push(word);
    marked
}

fn usage_error(error: &clap::Error, words: &[OsString]) -> Failure {
    let root = definition();
    let (mut command, mut path) = (&root, "gossip".to_owned());
    for below in words.iter().map_while(|word| command.find_subcommand(word).inspect(|below| command = below))
    {
        path += &format!(" {}", below.get_name());
    }
    Failure::usage(format!("{}; see {path} --help", cause_of(error, command)))
}

fn cause_of(error: &clap::Error, command: &clap::Command) -> String {
    // A text of several lines may be a private key.
    let first_line = |value: &ContextValue| value.to_string().lines().take(1).collect::<String>();
    let context = |kind| error.get(kind).map(first_line).unwrap_or_default().replace(VALUE_MARK, "");
    let (argument, value) = (context(ContextKind::InvalidArg), context(ContextKind::InvalidValue));
    let name_in =
        |text: &str| text.split(' ').next().unwrap_or_default().replace(['<', '>', '[', ']', '.'], "");
    let (name, kind_of_command) =
        (name_in(&argument), command.get_subcommand_value_name().unwrap_or("COMMAND"));
    let has_option = |wanted| command.get_arguments().any(|option| option.get_long() == Some(wanted));
    let suggestion =
        |kind| error.get(kind).map(|meant| format!("; did you mean {meant}?")).unwrap_or_default();
    match error.kind() {
        ErrorKind::MissingSubcommand | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            format!("the following arguments are required: {kind_of_command}")
        }
        ErrorKind::MissingRequiredArgument => {
            let example = if command.get_name() == "doctor" {
                ", as in: gossip doctor --app shop web2:7946"
            } else {
                ""
            };
            format!(
                "the following arguments are required: {}{example}",
                argument.replace(['<', '>', '.'], "")
            )
        }
        ErrorKind::InvalidSubcommand => {
            let (given, meant) =
                (context(ContextKind::InvalidSubcommand), suggestion(ContextKind::SuggestedSubcommand));
            format!("argument {kind_of_command}: invalid choice: {}{meant}", quoted(given))
        }
        ErrorKind::UnknownArgument if argument == "--app" && has_option("agent") && !has_option("app") => {
            "unrecognized arguments: --app; this command needs an agent, and cannot join an application"
                .to_owned()
        }
        ErrorKind::UnknownArgument => {
            format!("unrecognized arguments: {argument}{}", suggestion(ContextKind::SuggestedArg))
        }
        ErrorKind::InvalidValue if value.is_empty() => format!("argument {name}: expected one argument"),
        ErrorKind::InvalidValue => {
            let choices = context(ContextKind::ValidValue);
            format!("argument {name}: invalid choice: {} (choose from {choices})", quoted(value))
        }
        ErrorKind::ValueValidation => {
            let why = std::error::Error::source(error).map(ToString::to_string).unwrap_or_default();
            format!("argument {name}: invalid value {}: {why}", quoted(value))
        }
        ErrorKind::ArgumentConflict => {
            format!("argument {name}: not allowed with argument {}", name_in(&context(ContextKind::PriorArg)))
        }
        kind if argument.is_empty() => kind.to_string(),
        kind => format!("argument {name}: {kind}"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn clap_accepts_the_definition_of_every_command() {
        super::definition().debug_assert();
    }
}
