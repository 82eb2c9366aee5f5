//! Prints the library's log with the simulated time and the node, if `GOSSIP_SIM_LOG` names a level.

use std::cell::RefCell;
use std::env;
use std::fmt::{Debug, Write};
use std::sync::LazyLock;

use tracing::dispatcher::{self, DefaultGuard};
use tracing::field::Field;
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber, span};

use crate::base::name::NodeName;
use crate::base::time::Time;

/// `tracing` asks a sole subscriber about a new call site only on a thread where it is the default, and then remembers
/// the answer. So there are two, and the second is never used.
static PRINTERS: LazyLock<Option<[Dispatch; 2]>> = LazyLock::new(|| {
    let text = env::var("GOSSIP_SIM_LOG").ok().filter(|text| !text.is_empty())?;
    let Ok(level) = text.trim().parse() else {
        panic!("GOSSIP_SIM_LOG is {text:?}, must be error, warn, info, debug or trace");
    };
    Some([level; 2].map(|level| Dispatch::new(Printer(level))))
});

thread_local! {
    static TURN: RefCell<Option<Turn>> = const { RefCell::new(None) };
}

/// The node that runs on this thread.
#[derive(Clone)]
struct Turn {
    node: NodeName,
    now: Time,
    /// The scenario's own subscriber, which still gets its records.
    outer: Dispatch,
}

/// Prints this thread's records as those of `node`, until the guard is dropped.
pub(crate) fn print(node: &NodeName, now: Time) -> Option<DefaultGuard> {
    let [printer, _] = PRINTERS.as_ref()?;
    let outer = dispatcher::get_default(Dispatch::clone);
    if outer.is::<Printer>() {
        return None;
    }
    TURN.set(Some(Turn { node: node.clone(), now, outer }));
    Some(dispatcher::set_default(printer))
}

/// Prints the hash of a world's events when it ends, so that two builds can be compared.
pub(crate) fn print_fingerprint(seed: u64, events: u64, fingerprint: u64) {
    if PRINTERS.is_some() {
        println!("world ended: seed {seed}, {events} events, fingerprint {fingerprint:016x}");
    }
}

struct Printer(Level);

impl Subscriber for Printer {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let is_wanted = |turn: Turn| *metadata.level() <= self.0 || turn.outer.enabled(metadata);
        !metadata.is_span() && TURN.with_borrow(Clone::clone).is_some_and(is_wanted)
    }

    fn event(&self, event: &Event<'_>) {
        let Some(Turn { node, now, outer }) = TURN.with_borrow(Clone::clone) else { return };
        let metadata = event.metadata();
        if *metadata.level() <= self.0 {
            let (mut message, mut fields) = (String::new(), String::new());
            event.record(&mut |field: &Field, value: &dyn Debug| {
                let _ = match field.name() {
                    "message" => write!(message, "{value:?}"),
                    name => write!(fields, " {name}={value:?}"),
                };
            });
            println!("{now:?}     {node} {} {}: {message}{fields}", metadata.level(), metadata.target());
        }
        if outer.enabled(metadata) {
            outer.event(event);
        }
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}
