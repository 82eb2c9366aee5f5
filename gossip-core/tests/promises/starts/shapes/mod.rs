//! Deployments of every shape, and the conditions of `examples/alerts.yml`.
//!
//! A seed draws a shape, and operates it without a lasting fault. No alert may then remain. Next comes a fault that lasts,
//! whose alert must hold, and its repair.

mod alerts;
mod faults;
mod plain_nodes;
mod service;

use super::Stage;

pub(super) fn play(stage: &mut Stage<'_>) {
    if stage.world.rng().chance(0.2) {
        return plain_nodes::play(stage);
    }
    let mut service = service::Service::start(stage);
    service.expect_no_alert();
    for _ in 0..=service.stage.world.rng().below(6) {
        service.operate();
    }
    service.expect_no_alert();
    faults::play(&mut service);
}
