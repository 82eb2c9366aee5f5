//! `gossip doctor`

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::time::Duration;

use gossip_core::{Diagnosis, Finding, Gossip, Pool, PoolConfig};

use super::address::host_and_port;
use super::arguments::Doctor;
use super::joining::{Purpose, private_node};
use super::payload::timeout_of;
use super::simple::done_in_lines;
use crate::api::diagnosis::diagnosed;
use crate::api::limits::DOCTOR;
use crate::base::failure::{DONE, FAILED, Failure, Result, reason};
use crate::base::json::Object;
use crate::base::text::{Text, quoted};
use crate::config::pools::single_pool;
use crate::config::variables::filled_variable;
use crate::output::stdout::Stdout;
use crate::output::terminal::{warn, with_spinner};

/// After these findings, the node may still be at another address of its host.
const ABSENT: [Finding; 3] = [Finding::CannotSend, Finding::Unreachable, Finding::NotListening];

/// The status is 0 if the checks find no problem.
pub(super) fn run(options: &Doctor, out: &mut Stdout) -> Result<u8> {
    let (timeout, of) = (timeout_of(options.timeout, DOCTOR)?, &options.common.of);
    if let Some(pool) = &options.alone {
        return print(&with_spinner("diagnosing", || diagnose_alone(options, pool, timeout))?, of.json, out);
    }
    if options.key_file.is_some() {
        return Err(Failure::usage(
            "--key-file requires --as; a running agent uses its own keys, and --app uses GOSSIP_KEY_FILE",
        ));
    }
    let fields = of.fields().with("to", &options.to).with("timeout", timeout.as_secs_f64());
    options.common.plan(Purpose::Doctor).run(out, |agent, out| {
        let mut answer = with_spinner("diagnosing", || agent.command("doctor", &fields))?;
        if let (Some(pool), Some(app)) = (agent.own_pool(), &options.common.app.name) {
            explain_own_limits(&mut answer, pool, app, &options.to)?;
        }
        print(&answer, of.json, out)
    })
}

fn print(answer: &Object, as_json: bool, out: &mut Stdout) -> Result<u8> {
    done_in_lines(out, as_json, answer, &answer.shown("text"))?;
    // The warnings refer to the report, so they follow it in a pipe too.
    out.flush()?;
    answer.get::<Vec<Text>>("warnings").filter(|_| !as_json).into_iter().flatten().for_each(warn);
    Ok(if answer.is_true("healthy") { DONE } else { FAILED })
}

/// Some findings come from the command's own node, and say nothing about the workers.
fn explain_own_limits(answer: &mut Object, pool: &Pool, app: &Text, to: &Text) -> Result<()> {
    let findings = answer.get::<Object>("findings").unwrap_or_default();
    // A worker without seeds listens on loopback. The findings would then blame a healthy network.
    if findings.has(Finding::CannotSend.name()) && pool.local_node()?.addr().ip().is_loopback() {
        let cause = match filled_variable("GOSSIP_SEEDS") {
            Some(_) => "GOSSIP_SEEDS or GOSSIP_BIND names only loopback",
            None => "GOSSIP_SEEDS is not set",
        };
        return Err(Failure::usage(format!(
            "this command listens only on loopback, because {cause}, so it cannot test the path to {to}; give it the \
             seeds and addresses of the workers of {}",
            quoted(app)
        )));
    }
    if findings.has(Finding::LargeDatagramsLost.name()) {
        let option = format!("1,label={app},udp_buffer_size=SIZE");
        let is_plain = app.0.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(byte));
        let mut warnings = answer.get::<Vec<String>>("warnings").unwrap_or_default();
        warnings.push(format!(
            "this command sends datagrams of {} bytes, whatever udp_buffer_size the workers have; if you have already \
             lowered theirs, test that size by replacing --app with --as {}",
            pool.config().udp_buffer_size,
            shlex::try_quote(&option).ok().filter(|_| !is_plain).unwrap_or_else(|| option.as_str().into())
        ));
        answer.set("warnings", &warnings);
    }
    Ok(())
}

/// Uses a temporary node, which joins no cluster.
fn diagnose_alone(options: &Doctor, pool: &Text, timeout: Duration) -> Result<Object> {
    let of = &options.common.of;
    if options.common.app.name.is_some() {
        return Err(Failure::usage("--as cannot be combined with --app"));
    }
    if of.target.agent.is_some() || of.pool.is_some() {
        return Err(Failure::usage("--agent and --pool cannot be combined with --as"));
    }
    let (config, to) = (single_pool(pool, options.key_file.as_ref())?, options.to.to_string());
    let (name, address) = to.split_at(to.rfind('/').map_or(0, |at| at + 1));
    // The default port must be the usual one, and not the random port of the temporary node.
    let (host, port) = host_and_port(address).map_err(Failure::usage)?;
    let target =
        if host.contains(':') { format!("{name}[{host}]:{port}") } else { format!("{name}{host}:{port}") };
    let mut first = None;
    for (near, far) in
        routes_to(host, port).map_err(|error| Failure::failed(format!("{host}: {}", reason(&error))))?
    {
        match examine(&config, near, far, &target, timeout) {
            Ok(found) if !ABSENT.iter().any(|finding| found.findings.contains(finding)) => {
                return Ok(diagnosed(config.id, &found, &[]));
            }
            // An error with IPv6, such as a link-local source address, must not hide the diagnosis for IPv4.
            result => drop(first.get_or_insert(result)),
        }
    }
    Ok(diagnosed(config.id, &first.ok_or_else(|| Failure::failed(format!("{host} has no address")))??, &[]))
}

fn examine(
    config: &PoolConfig,
    near: IpAddr,
    far: SocketAddr,
    target: &str,
    timeout: Duration,
) -> Result<Diagnosis> {
    let node = Gossip::new(private_node("doctor", near))?;
    node.mark_as_doctor(far);
    let pool = node.register_pool(config.clone(), None);
    let found = pool.and_then(|pool| node.start().and_then(|()| pool.doctor(target, timeout)));
    let _ = node.shutdown(Duration::from_secs(5));
    Ok(found?)
}

/// Both ends of the route to the peer, for each IP version. IPv4 comes first, because agents prefer it.
fn routes_to(host: &str, port: u16) -> io::Result<Vec<(IpAddr, SocketAddr)>> {
    let (mut routes, mut first_error) = (Vec::new(), None);
    for far in (host, port).to_socket_addrs()? {
        let any: IpAddr =
            if far.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        // This sends nothing.
        match UdpSocket::bind((any, 0))
            .and_then(|socket| socket.connect(far).and_then(|()| socket.local_addr()))
        {
            Ok(near) => routes.push((near.ip(), SocketAddr::new(far.ip(), port))),
            Err(error) => drop(first_error.get_or_insert(error)),
        }
    }
    routes.sort_by_key(|(_, far)| far.is_ipv6());
    routes.dedup_by_key(|(_, far)| far.is_ipv6());
    first_error.filter(|_| routes.is_empty()).map_or(Ok(routes), Err)
}
