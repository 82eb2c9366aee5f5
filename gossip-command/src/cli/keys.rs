//! `gossip keys`

use super::arguments::{OfKey, OfPool, OfPoolOrApp, Rotate};
use super::client::Agent;
use super::input::read_input;
use super::joining::Purpose;
use super::payload::timeout_of;
use super::simple::done_in_lines;
use crate::api::limits::ROTATION;
use crate::base::failure::{DONE, Failure, Result};
use crate::base::json::Object;
use crate::base::random::random_bytes;
use crate::base::text::{Text, to_base64};
use crate::config::files::SECRET_LIMIT;
use crate::config::keys::{keys_in, read_keys};
use crate::output::characters::clean;
use crate::output::files::make_output_private;
use crate::output::stdout::Stdout;
use crate::output::table::{Row, print_table};
use crate::output::terminal::{Style, warn, with_spinner};

pub(super) fn generate(bits: Option<usize>, out: &mut Stdout) -> Result<u8> {
    make_output_private()?;
    out.line(to_base64(&random_bytes(bits.unwrap_or(256) / 8)?));
    Ok(DONE)
}

pub(super) fn list(options: &OfPoolOrApp, out: &mut Stdout) -> Result<u8> {
    let fields = options.of.fields().with("action", "list");
    options.plan(Purpose::ListKeys).run(out, |agent, out| print_keys(agent, &options.of, &fields, out))
}

pub(super) fn install(file: &Text, options: &OfPoolOrApp, out: &mut Stdout) -> Result<u8> {
    options.plan(Purpose::InstallKey).run(out, |agent, out| {
        check_known(agent)?;
        let fields = options.of.fields().with("action", "install").with("key", key_in(file, agent)?);
        print_keys(agent, &options.of, &fields, out)?;
        if agent.own_pool().is_some() && !options.of.json {
            out.line("running workers do not have the new key yet; reload those of this host");
        }
        Ok(DONE)
    })
}

/// `action` is `use` or `remove`.
pub(super) fn change(action: &str, OfKey { fingerprint, of }: &OfKey, out: &mut Stdout) -> Result<u8> {
    if fingerprint.0.len() > 16 || !fingerprint.0.iter().all(u8::is_ascii_hexdigit) {
        // The text may be the key itself, so it is neither quoted nor sent.
        return Err(Failure::usage("a fingerprint has at most 16 hexadecimal digits; see: gossip keys list"));
    }
    let agent = Agent::find(&of.target)?;
    check_known(&agent)?;
    print_keys(&agent, of, &of.fields().with("action", action).with("fingerprint", fingerprint), out)
}

fn print_keys(agent: &Agent, of: &OfPool, fields: &Object, out: &mut Stdout) -> Result<u8> {
    let answer = agent.command("keys", fields)?;
    if answer.has_value("to_do") {
        // Without an agent, no process keeps an unsaved key.
        if agent.own_pool().is_some() {
            return Err(Failure::failed(answer.shown("to_do")));
        }
        warn(answer.shown("to_do"));
    }
    let row = |key: &Object| {
        let (usage, style) =
            if key.is_true("primary") { ("primary", Style::Good) } else { ("", Style::Plain) };
        Row { cells: vec![key.shown("fingerprint"), key.shown("bits"), usage.to_owned()], style }
    };
    let rows: Vec<_> = answer.get::<Vec<Object>>("keys").unwrap_or_default().iter().map(row).collect();
    if of.json {
        out.line(answer.to_string());
    } else if rows.is_empty() {
        out.line(format!("pool {} has no keys: nothing is encrypted", clean(&answer.shown("pool"))));
    } else {
        print_table(out, &["fingerprint", "bits", "use"], &rows);
    }
    Ok(DONE)
}

pub(super) fn rotate(options: &Rotate, out: &mut Stdout) -> Result<u8> {
    let (timeout, of) = (timeout_of(options.timeout, ROTATION)?, &options.common.of);
    if options.shut_out && !options.never_send {
        return Err(Failure::usage("--shut-out requires --never-send"));
    }
    let until = options.until.as_deref().unwrap_or("require").to_ascii_lowercase();
    let is_whole = until == "require";
    if options.common.app.name.is_some() && !is_whole && options.file.is_none() {
        return Err(Failure::usage(
            "with --app, --until requires a file with the new key, which the later steps need too",
        ));
    }
    let Rotate { without_lost, without_crashed, .. } = *options;
    let plan = options.common.plan(Purpose::Rotate { without_lost, without_crashed });
    plan.within(timeout, options.timeout).run(out, |agent, out| {
        check_known(agent)?;
        let action = if options.never_send { "rotate_held" } else { "rotate" };
        let fields =
            (of.fields().with("action", format!("{action}{}", if is_whole { "" } else { "_until" })))
                .with_some("key", options.file.as_ref().map(|file| key_in(file, agent)).transpose()?)
                .with("timeout", timeout.as_secs_f64())
                .with("until", &until)
                .with_some("without_lost", without_lost.then_some(true))
                .with_some("without_crashed", without_crashed.then_some(true))
                .with_some("by_hand", options.shut_out.then_some(true));
        let answer = with_spinner("rotating", || agent.slow_command("keys", &fields, timeout))?;
        done_in_lines(out, of.json, &answer, &summary(&answer, is_whole, agent.own_pool().is_some()))
    })
}

fn summary(answer: &Object, is_whole: bool, is_for_workers: bool) -> String {
    let kept = match answer.has_value("to_do") {
        true => answer.shown("to_do"),
        false => format!("it is saved in {}", answer.shown("file")),
    };
    let others = match (is_whole, is_for_workers) {
        (false, _) => {
            "the members still accept the old key; to continue, run the command with a later --until, or without it"
        }
        (true, true) => {
            "the workers that took part have saved it in their key files; only those without a file still need it"
        }
        (true, false) => {
            "the other agents have saved it in their key files, or have logged a warning;\n\
             other programs have saved it too if they have a key file, and otherwise need it for their next start"
        }
    };
    let store = "\nyour secret store needs the new key too, or the next deployment brings back the old one";
    let (report, new) = (answer.shown("text"), answer.shown("new"));
    format!("{report}\nthe new key is {new}; {}\n{others}{}", clean(&kept), if is_whole { store } else { "" })
}

fn check_known(agent: &Agent) -> Result<()> {
    let Some(remote) = agent.remote().filter(|remote| !remote.is_known) else { return Ok(()) };
    Err(Failure::unreachable(format!(
        "no control socket was found, and any program that listens at {} would get the key; if it is your agent, name \
         it with --agent; for workers, use --app",
        remote.place
    )))
}

/// The only key in a file, in base64. It fails unless the agent is on this machine.
fn key_in(file: &Text, agent: &Agent) -> Result<String> {
    if let Some(remote) = agent.remote().filter(|remote| !remote.is_here()) {
        return Err(Failure::usage(format!(
            "the key would be sent to {} unencrypted; run this on that machine",
            remote.place
        )));
    }
    let found = if file == "-" {
        keys_in(&read_input(SECRET_LIMIT)?, "standard input")
    } else {
        read_keys(file.as_path())
    };
    match found?.keys() {
        [only] => Ok(to_base64(only.as_bytes())),
        keys => Err(Failure::usage(format!("{file} contains {} keys; give one at a time", keys.len()))),
    }
}
