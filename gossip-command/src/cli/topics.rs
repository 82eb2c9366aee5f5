//! `gossip topics`

use std::time::Duration;

use super::arguments::OfPoolOrApp;
use super::client::Agent;
use super::joining::Purpose;
use super::members::pools_of;
use crate::api::topics::TopicRow;
use crate::base::failure::{DONE, Result};
use crate::base::json::{Object, to_text};
use crate::output::stdout::Stdout;
use crate::output::table::{Row, print_table};
use crate::output::terminal::{Style, with_spinner};

#[rustfmt::skip]
const HEAD: [&str; 13] = [
    "pool", "member", "topic", "state", "rate", "replied", "failed", "late", "not taken", "queue", "mean", "longest", "note",
];
/// The agent may have to ask thousands of members.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Prints a row for each topic of each member. The troubled ones come first.
pub(super) fn run(options: &OfPoolOrApp, out: &mut Stdout) -> Result<u8> {
    options.plan(Purpose::Figures).run(out, |agent, out| {
        let ids: Vec<_> = pools_of(agent, &agent.snapshot()?, options.of.pool)?.iter().map(|pool| pool.id).collect();
        let mut rows = with_spinner("asking the members", || ask(agent, &ids))?;
        rows.sort_by_key(|row| !row.is_true("troubled"));
        if options.of.json {
            rows.iter().for_each(|row| out.line(row.to_string()));
            return Ok(DONE);
        }
        if rows.is_empty() {
            let ids: Vec<_> = ids.iter().map(i64::to_string).collect();
            out.line(format!("no member serves a topic in pool {}", ids.join(" or ")));
        } else {
            let parse = |row: &Object| Ok(table_row(row.shown("pool"), agent.parse(to_text(row).as_bytes())?));
            print_table(out, &HEAD, &rows.iter().map(parse).collect::<Result<Vec<_>>>()?);
        }
        if agent.own_pool().is_some() {
            out.line("with --app, this covers only pool 1; gossip metrics --app also has the topics of further pools");
        }
        Ok(DONE)
    })
}

fn ask(agent: &Agent, ids: &[i64]) -> Result<Vec<Object>> {
    let mut rows = Vec::new();
    for id in ids {
        let table: Object = agent.get_json(&format!("/topics.json?pool={id}"), TIMEOUT)?;
        let topics = table.get::<Vec<Object>>("topics").ok_or_else(|| agent.not_an_agent())?;
        rows.extend(topics.into_iter().map(|row| Object::new().with("pool", id).and(row)));
    }
    Ok(rows)
}

fn table_row(pool: String, row: TopicRow) -> Row {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let style = match (row.troubled, row.state.as_str()) {
        (true, "slow" | "unknown") => Style::Warn,
        (true, _) => Style::Bad,
        (false, "ok") => Style::Plain,
        (false, _) => Style::Quiet,
    };
    let topic = row.topic.map(|topic| if topic.is_empty() { "(other topics)".to_owned() } else { topic });
    let rate = row.rate.map(|rate| format!("{rate:.*}/s", if 0.0 < rate && rate < 1.0 { 2 } else { 1 }));
    let mut cells = vec![pool, row.member.to_string(), or_dash(topic), row.state, or_dash(rate)];
    let counts = [row.replied, row.failed, row.late, row.not_taken, row.unfinished];
    cells.extend(counts.map(|count| or_dash(count.map(|count| count.to_string()))));
    cells.extend([row.mean_ms, row.longest_ms].map(|millis| or_dash(millis.map(duration))));
    cells.push(row.reason.unwrap_or_default().to_string());
    Row { cells, style }
}

fn duration(millis: f64) -> String {
    match millis {
        1000.0.. => format!("{:.1} s", millis / 1000.0),
        10.0.. => format!("{millis:.0} ms"),
        _ => format!("{millis:.2} ms"),
    }
}
