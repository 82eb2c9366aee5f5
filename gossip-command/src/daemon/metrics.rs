//! The metrics of the agent itself, which follow those of its node.

use crate::state::view::View;

pub(super) fn own_metrics(view: &View, refused: u64, dropped_lines: u64) -> String {
    let plain = |value: u64| vec![(String::new(), value)];
    let declared_dead =
        view.pools().map(|pool| (format!("{{pool=\"{}\"}}", pool.id()), pool.declared_dead.get()));
    let families = [
        ("agent_http_refused_total", "HTTP connections refused because too many were open.", plain(refused)),
        ("agent_followers", "Clients that follow the events.", plain(view.bus.followers.count() as u64)),
        (
            "agent_followers_lost_total",
            "Followers disconnected because they read too slowly.",
            plain(view.bus.lost_followers.get()),
        ),
        ("agent_lines_dropped_total", "Lines of output dropped.", plain(dropped_lines)),
        (
            "agent_declared_dead_total",
            "Times that other members had declared this node dead.",
            declared_dead.collect(),
        ),
        (
            "build_info",
            "The version of the agent.",
            vec![(format!("{{version=\"{}\"}}", env!("CARGO_PKG_VERSION")), 1)],
        ),
    ];
    let mut text = String::new();
    for (name, about, samples) in families {
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        text += &format!("# HELP gossip_{name} {about}\n# TYPE gossip_{name} {kind}\n");
        text.extend(samples.iter().map(|(labels, value)| format!("gossip_{name}{labels} {value}\n")));
    }
    text
}
