//! The metrics of all workers on a host, as one text.

use std::sync::Arc;

use tokio::sync::oneshot;

use crate::base::small_map::SmallMap;
use crate::runtime::driver::input::Command;
use crate::runtime::error::Error;
use crate::runtime::metrics::{port_text, worker_text};
use crate::runtime::node::pool::PoolInner;
use crate::runtime::stats::DriverStats;

/// Passes this worker's text to `done`, on a callback thread: a delegate supplies some of the numbers, and many topics
/// take milliseconds. It doesn't wait for the pool's other callbacks.
pub(crate) fn render_aside(pool: &Arc<PoolInner>, stats: DriverStats, done: Box<dyn FnOnce(String) + Send>) {
    let shared = Arc::clone(pool);
    pool.callbacks.start(move |callbacks| {
        let (port, mut text) = (shared.resources.identity.addr.port, String::new());
        callbacks.guarded(|| text = worker_text(shared.config.config(), shared.stats(stats), port));
        done(text);
    });
}

/// This worker's text for one pool.
pub(crate) async fn pool_text(pool: &Arc<PoolInner>) -> Result<String, Error> {
    let (sender, text) = oneshot::channel();
    render_aside(pool, pool.request(Command::Stats).await?, Box::new(|text| _ = sender.send(text)));
    text.await.map_err(|_| pool.closed())
}

/// This worker's text for the port and all running pools of the node of `pool`. It repeats descriptions until it is merged.
pub(crate) async fn node_text(pool: &PoolInner) -> String {
    let mut text = port_text(&pool.resources.port, pool.resources.identity.addr.port);
    for pool in pool.pools_of_node() {
        text.extend(pool_text(&pool).await);
    }
    text
}

/// The format demands that all lines of a metric follow one description. Versions may describe it differently.
pub(crate) fn merge(texts: &[String]) -> String {
    let (mut places, mut metrics) = (SmallMap::new(), Vec::<String>::new());
    for text in texts {
        let (mut place, mut is_described) = (None, false);
        for line in text.split_inclusive('\n') {
            if let Some(name) = line.strip_prefix("# HELP ").and_then(|rest| rest.split(' ').next()) {
                is_described = places.contains_key(name);
                place = Some(*places.entry(name).or_insert(metrics.len()));
                metrics.extend((!is_described).then(String::new));
            }
            if let Some(metric) = place.and_then(|place| metrics.get_mut(place))
                && !(is_described && line.starts_with('#'))
            {
                metric.push_str(line);
            }
        }
    }
    metrics.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_metric_is_described_once_and_keeps_its_lines_together() {
        let first = "# HELP a One.\n# TYPE a gauge\na{worker=\"1\"} 1\n# HELP c C.\n# TYPE c gauge\nc{worker=\"1\"} 1\n";
        let second = "# HELP a Two.\n# TYPE a gauge\na{worker=\"2\"} 2\n# HELP b B.\n# TYPE b gauge\nb{worker=\"2\"} 2\n";

        assert_eq!(
            merge(&[first.into(), second.into()]),
            "# HELP a One.\n# TYPE a gauge\na{worker=\"1\"} 1\na{worker=\"2\"} 2\n\
             # HELP c C.\n# TYPE c gauge\nc{worker=\"1\"} 1\n# HELP b B.\n# TYPE b gauge\nb{worker=\"2\"} 2\n"
        );
    }
}
