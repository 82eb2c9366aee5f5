//! Runs the command that the words name.

use std::ffi::OsString;
use std::sync::Arc;

use super::arguments::{Command, Keys};
use super::parser::{Parsed, parse};
use super::{
    calls, completion, demo, demo_member, doctor, keys, manual, map, members, publish, simple, subscribe,
    topics, watch,
};
use crate::base::failure::{DONE, Result};
use crate::base::signals;
use crate::config::files::refuse_new_pipes;
use crate::config::load::load;
use crate::config::options::AgentOptions;
use crate::daemon::agent::{self, Launch};
use crate::daemon::check::check;
use crate::daemon::stop;
use crate::output::stdout::Stdout;

pub(crate) fn run(words: &[OsString], relaunch: &[OsString], out: &mut Stdout) -> Result<u8> {
    // These two are for programs, and don't follow the rules of the other commands.
    match words.split_first() {
        Some((first, rest)) if first == "__complete" => {
            return signals::start().map(|()| completion::answer(rest, out));
        }
        Some((first, rest)) if first == demo_member::COMMAND => {
            return signals::start().and_then(|()| demo_member::run(rest));
        }
        _ => {}
    }
    let parsed = parse(words);
    match &parsed {
        Ok(Parsed::Command(Command::Agent(options))) if !options.check => stop::catch_signals()?,
        Ok(Parsed::Command(Command::Demo(_))) => stop::catch_signals()?,
        _ => signals::start()?,
    }
    match parsed? {
        Parsed::Command(command) => run_command(command, relaunch, out),
        Parsed::Text(text) => {
            out.text(&text);
            Ok(DONE)
        }
    }
}

fn run_command(command: Command, relaunch: &[OsString], out: &mut Stdout) -> Result<u8> {
    match command {
        Command::Agent(options) => run_agent(*options, out),
        Command::Demo(options) => demo::run(&options, relaunch),
        Command::Members(options) => members::run(&options, out),
        Command::Watch(options) => watch::run(&options, out),
        Command::Dashboard(options) => simple::dashboard(&options, out),
        Command::Topics(options) => topics::run(&options, out),
        Command::Metrics(options) => simple::metrics(&options, out),
        Command::Ping(options) => simple::ping(&options, out),
        Command::Explain(options) => simple::explain(&options, out),
        Command::Doctor(options) => doctor::run(&options, out),
        Command::Send(options) => simple::send(&options, out),
        Command::Broadcast(options) => simple::broadcast(&options, out),
        Command::Request(options) => calls::request(&options, out),
        Command::Call(options) => calls::call(&options, out),
        Command::Publish(options) => publish::run(&options, out),
        Command::Subscribe(options) => subscribe::run(&options, out),
        Command::Map(options) => map::run(&options, out),
        Command::Join(options) => simple::join(&options, out),
        Command::Leave(options) => simple::leave(&options, out),
        Command::Meta(options) => simple::meta(&options, out),
        Command::Forget(options) => simple::forget(&options, out),
        Command::Keys(Keys::Generate { bits }) => keys::generate(bits, out),
        Command::Keys(Keys::Rotate(options)) => keys::rotate(&options, out),
        Command::Keys(Keys::List(options)) => keys::list(&options, out),
        Command::Keys(Keys::Install { file, common }) => keys::install(&file, &common, out),
        Command::Keys(Keys::Use(options)) => keys::change("use", &options, out),
        Command::Keys(Keys::Remove(options)) => keys::change("remove", &options, out),
        Command::Completion { shell } => Ok(completion::print_script(&shell, out)),
        Command::Man => Ok(manual::run(out)),
    }
}

fn run_agent(options: AgentOptions, out: &mut Stdout) -> Result<u8> {
    let settings = load(&options)?;
    if options.check {
        return check(&settings, out);
    }
    refuse_new_pipes();
    agent::run(Launch { settings, load: Arc::new(move || load(&options)), is_demo: false }, |_| Ok(()))
}
