//! The paths that released programs name. A test that does not compile shows which one is gone.

/// Hosts of their own drive the machines by these.
#[allow(unused_imports)]
mod machines {
    use gossip_core::base::addr::NodeAddr;
    use gossip_core::base::ids::{ExchangeId, TaskId};
    use gossip_core::pool::action::{Action, Outcome};
    use gossip_core::pool::config::PoolConfig;
    use gossip_core::pool::exchange::{Exchange, ExchangeNews, Opening};
    use gossip_core::pool::machine::{Identity, Machine, Received};
    use gossip_core::pool::own_state::OwnState;
    use gossip_core::swim::node::{Meta, State};
    use gossip_core::wire::nonce::Nonces;
}

/// Tests of applications run their pools in the simulator.
#[allow(unused_imports)]
mod simulator {
    use gossip_core::sim::app::Script;
    use gossip_core::sim::link::Quality;
    use gossip_core::sim::seed::for_each_seed;
    use gossip_core::sim::world::World;
}

/// Everything else is at the root.
#[allow(unused_imports)]
mod root {
    use gossip_core::{
        Acked, Answer, Asks, BroadcastMode, Broken, Call, Check, CheckKind, CheckResult, CommandError,
        Config, ConfigError, Datagram, Delegate, Delivery, Diagnosis, Error, Event, Events, ExchangeError,
        Explanation, Finding, Framing, Gossip, InvalidNetworks, Joined, Key, Keyring, KeyringError,
        ListenOptions, Listener, ListenerId, ListenerName, LogLevel, LogSink, LogStats, Member, Migrated,
        Migration, MigrationKind, MigrationOptions, MigrationProgress, MigrationReport, Missing, NetError,
        Node, NodeName, Notice, Origin, Packets, PathState, Pool, PoolConfig, PoolId, PoolStats, PortStats,
        ProbeEnd, Question, QueueStats, Record, Refusal, Refutations, RemoteMigration, Reply, Request,
        Response, SeedError, Sockets, Source, State, Step, StepRefusal, StreamPing, Target, Time, Trouble,
        UnansweredProbe, UserMessage, Verdict, Versions, View, WaitError, dial, parse_cidrs,
    };
}

/// Methods of the machines that a host calls, with their arguments.
#[test]
fn a_host_drives_the_machines_as_before() {
    use gossip_core::Time;
    use gossip_core::base::ids::ExchangeId;
    use gossip_core::pool::action::Action;
    use gossip_core::pool::exchange::{Exchange, ExchangeNews};
    use gossip_core::pool::machine::Machine;

    let poll_action: fn(&mut Machine) -> Option<Action> = Machine::poll_action;
    let handle_timeout: fn(&mut Machine, Time) = Machine::handle_timeout;
    let handle_exchange: fn(&mut Machine, Time, ExchangeId, ExchangeNews) = Machine::handle_exchange;
    let poll_timeout: fn(&Machine) -> Option<Time> = Machine::poll_timeout;
    let poll_news: fn(&mut Exchange) -> Option<ExchangeNews> = Exchange::poll_news;

    let _ = (poll_action, handle_timeout, handle_exchange, poll_timeout, poll_news);
}
