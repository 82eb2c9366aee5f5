//! `gossip members`

use indexmap::IndexMap;
use regex_lite::Regex;
use serde::Deserialize;

use super::arguments::Members;
use super::client::Agent;
use super::joining::Purpose;
use crate::api::members::{Snapshot, UnreachableRow};
use crate::base::failure::{DONE, FAILED, Failure, Result};
use crate::base::json::{Object, to_text};
use crate::base::text::{Text, listed, quoted};
use crate::output::stdout::Stdout;
use crate::output::table::{Row, print_table};
use crate::output::terminal::{Style, warn};

pub(super) const HEAD: [&str; 6] = ["pool", "name", "address", "state", "rtt", "meta"];

/// The states that need attention come first.
const STATES: [(&str, Style); 4] =
    [("dead", Style::Bad), ("suspect", Style::Warn), ("alive", Style::Plain), ("left", Style::Quiet)];

/// What the commands read of a pool in a snapshot.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct PoolState {
    pub(super) id: i64,
    #[serde(rename = "self")]
    own_name: Option<Text>,
    pub(super) members: Vec<Object>,
    pub(super) gone: Vec<Object>,
    /// The members that were lost before the node started.
    lost: Vec<Object>,
    isolated: bool,
    others_ended: bool,
    unreachable: Vec<UnreachableRow>,
    hosts_missing: Vec<String>,
    hosts_refusing: Vec<String>,
}

/// The pools of a snapshot that `--pool` selects.
pub(super) fn pools_of(agent: &Agent, snapshot: &Snapshot, id: Option<i64>) -> Result<Vec<PoolState>> {
    let mut pools = snapshot
        .pools
        .iter()
        .map(|pool| agent.parse(to_text(pool).as_bytes()))
        .collect::<Result<Vec<PoolState>>>()?;
    let ids = listed(pools.iter().map(|pool| pool.id));
    pools.retain(|pool| id.is_none_or(|id| id == pool.id));
    match id {
        Some(id) if pools.is_empty() => {
            Err(Failure::failed(format!("the agent has no pool {id}; it has {ids}")))
        }
        _ => Ok(pools),
    }
}

pub(super) fn run(options: &Members, out: &mut Stdout) -> Result<u8> {
    let of = &options.common.of;
    let asked = options.state.as_deref().filter(|text| !text.is_empty()).map(states_in).transpose()?;
    let text = options.name.as_deref().unwrap_or_default();
    let pattern = Regex::new(text).map_err(|error| {
        Failure::usage(format!("--name is {}, which is not a regular expression: {error}", quoted(text)))
    })?;
    options.common.plan(Purpose::Members).run(out, |agent, out| {
        let mut pools = pools_of(agent, &agent.snapshot()?, of.pool)?;
        for pool in &mut pools {
            // The command's own node is gone before anyone reads the list.
            pool.members.retain(|row| agent.own_pool().is_none() || row.get("name") != pool.own_name);
            if asked.is_some() {
                pool.gone.append(&mut pool.lost);
            }
        }
        let select = |default: &[&str]| rows_of(&pools, asked.as_deref().unwrap_or(default), &pattern);
        // Scripts use the JSON and the exit status to find live members, so only the table adds the dead by default.
        let rows = select(&["alive", "suspect"]);
        if of.json {
            rows.iter().for_each(|row| out.line(row.to_string()));
        } else {
            print_table(out, &HEAD, &table_rows(&select(&["alive", "suspect", "dead"])));
            pools.iter().for_each(warn_of_absences);
        }
        Ok(if rows.is_empty() { FAILED } else { DONE })
    })
}

fn states_in(text: &str) -> Result<Vec<&'static str>> {
    let (all, mut states) = (STATES.map(|(state, _)| state), Vec::new());
    for word in text.to_lowercase().split(',').map(str::trim) {
        match all.iter().find(|state| **state == word) {
            Some(state) => states.push(*state),
            None if word == "all" => states.extend(all),
            // Serf and Consul use this word.
            None if word == "failed" => states.push("dead"),
            None => {
                let text =
                    format!("--state is {}, must be all, or one or more of {}", quoted(text), listed(all));
                return Err(Failure::usage(text));
            }
        }
    }
    Ok(states)
}

/// The members that match, each with the id of its pool.
fn rows_of(pools: &[PoolState], states: &[&str], pattern: &Regex) -> Vec<Object> {
    let matches =
        |row: &&Object| states.contains(&row.shown("state").as_str()) && pattern.is_match(&row.shown("name"));
    let mut rows = Vec::new();
    for pool in pools {
        let found = pool.members.iter().chain(&pool.gone).filter(matches);
        rows.extend(found.map(|row| Object::new().with("pool", pool.id).and(row.clone())));
    }
    rows
}

/// The members that need attention come first. Otherwise the order stays.
pub(super) fn table_rows<'a>(members: impl IntoIterator<Item = &'a Object>) -> Vec<Row> {
    let mut ranked: Vec<_> = members.into_iter().map(ranked_row).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, row)| row).collect()
}

fn ranked_row(member: &Object) -> ((usize, bool), Row) {
    let blockage = [("udp_blocked", "UDP blocked"), ("tcp_blocked", "TCP blocked")].into_iter();
    let blockage =
        blockage.filter(|(field, _)| member.is_true(field)).map(|(_, text)| text.to_owned()).next();
    let (is_blocked, state) = (blockage.is_some(), member.shown("state"));
    let rank = STATES.iter().position(|(known, _)| *known == state);
    let style = if is_blocked { Style::Warn } else { rank.map_or(Style::Plain, |rank| STATES[rank].1) };
    let round_trip =
        blockage.or_else(|| Some(format!("{:.2} ms", member.get::<f64>("rtt_ms")?))).unwrap_or_default();
    let [pool, name, address, meta] = ["pool", "name", "endpoint", "meta"].map(|name| member.shown(name));
    (
        (rank.unwrap_or(0), !is_blocked),
        Row { cells: vec![pool, name, address, state, round_trip, meta], style },
    )
}

fn warn_of_absences(pool: &PoolState) {
    let id = pool.id;
    if pool.isolated && pool.others_ended {
        warn(format_args!(
            "this node is alone in pool {id}, because the other members' processes have ended"
        ));
    } else if pool.isolated {
        warn(format_args!("this node is isolated in pool {id}; check its network and its seeds"));
    }
    pool.unreachable.iter().for_each(|node| warn(&node.text));
    for host in &pool.hosts_refusing {
        warn(format_args!(
            "the seed host {host} responds, but does not accept this node; gossip doctor names the cause"
        ));
    }
    for host in pool.hosts_missing.iter().filter(|host| !pool.hosts_refusing.contains(host)) {
        if pool.unreachable.iter().all(|node| node.seen_at.as_ref() != Some(host)) {
            warn(format_args!(
                "no worker runs on the seed host {host}; start its workers, or remove it from the seeds"
            ));
        }
    }
    let mut by_host = IndexMap::<_, Vec<_>>::new();
    for member in &pool.lost {
        let address = member.shown("endpoint");
        let host = address.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']).to_owned();
        by_host.entry(host).or_default().push(member.shown("name"));
    }
    for (host, names) in by_host {
        warn(format_args!(
            "pool {id} has lost members on {host}: {}; if they will not return, pass their names or that address to \
             gossip forget",
            listed(names)
        ));
    }
}
