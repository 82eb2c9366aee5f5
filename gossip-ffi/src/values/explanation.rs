//! The result of `gossip_pool_explain`.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;

use gossip_core::{Explanation, NodeName, PathState};

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{required, write_optional};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::nanos;
use crate::values::members::gossip_member_t;

/// The reasons for the state of a member. It is immutable.
pub struct gossip_explanation_t {
    inner: Explanation,
    text: CString,
    member: gossip_member_t,
    /// The members that suspect it.
    suspecters: Vec<CString>,
}

impl From<Explanation> for gossip_explanation_t {
    fn from(inner: Explanation) -> Self {
        let name = |name: &NodeName| c_text(name.to_string());
        Self {
            text: c_text(inner.to_string()),
            member: gossip_member_t::new(inner.member.clone()),
            suspecters: inner.accusers.iter().map(name).collect(),
            inner,
        }
    }
}

/// The network path to a member, according to the probes.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_path_t {
    /// The member hasn't been probed yet.
    GOSSIP_PATH_UNKNOWN = 0,
    /// Datagrams arrive in both directions.
    GOSSIP_PATH_DIRECT = 1,
    /// Acks arrive later than `probe_timeout_ms`.
    GOSSIP_PATH_SLOW = 2,
    /// The member's datagrams arrive, but it doesn't respond to this node's.
    GOSSIP_PATH_ONE_WAY = 3,
    /// Other members reach the member, but this node doesn't.
    GOSSIP_PATH_RELAYED = 4,
    /// TCP works, but UDP doesn't.
    GOSSIP_PATH_STREAM_ONLY = 5,
    /// Nothing gets through.
    GOSSIP_PATH_CUT = 6,
}

use gossip_path_t::*;

/// Returns a few readable lines that end with a conclusion. Empty for NULL.
///
/// Memory: the string lives as long as `explanation`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_explanation_text(explanation: Option<&gossip_explanation_t>) -> *const c_char {
    or_on_panic(c"".as_ptr(), || explanation.map_or(c"".as_ptr(), |explanation| explanation.text.as_ptr()))
}

/// Returns the member in the state that is explained, or NULL for NULL.
///
/// Memory: the member lives as long as `explanation`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_explanation_member(
    explanation: Option<&gossip_explanation_t>,
) -> *const gossip_member_t {
    or_on_panic(std::ptr::null(), || {
        explanation.map_or(std::ptr::null(), |explanation| &raw const explanation.member)
    })
}

/// Returns the `gossip_path_t` to the member, or -1 for NULL.
///
/// Memory: borrows `explanation`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_explanation_path(explanation: Option<&gossip_explanation_t>) -> i32 {
    let number = |path: PathState| match path {
        PathState::Direct => GOSSIP_PATH_DIRECT,
        PathState::Slow => GOSSIP_PATH_SLOW,
        PathState::OneWay => GOSSIP_PATH_ONE_WAY,
        PathState::Relayed => GOSSIP_PATH_RELAYED,
        PathState::StreamOnly => GOSSIP_PATH_STREAM_ONLY,
        PathState::Cut => GOSSIP_PATH_CUT,
        _ => GOSSIP_PATH_UNKNOWN,
    };
    or_on_panic(-1, || explanation.map_or(-1, |explanation| number(explanation.inner.path) as i32))
}

/// Returns durations in nanoseconds, or -1 where they don't apply. `since_ns` is the time since the
/// member's state changed, and `heard_ns` the time since its last ping or ack. `acked_ns` is the
/// time since it last acknowledged a probe of this node, and `rtt_ns` the round-trip time of that
/// probe. `dead_in_ns` is the time until a suspect is declared dead. Each out-parameter may be
/// NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_explanation_times(
    explanation: Option<&gossip_explanation_t>,
    since_ns: Option<&mut MaybeUninit<i64>>,
    heard_ns: Option<&mut MaybeUninit<i64>>,
    acked_ns: Option<&mut MaybeUninit<i64>>,
    rtt_ns: Option<&mut MaybeUninit<i64>>,
    dead_in_ns: Option<&mut MaybeUninit<i64>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let inner = &required(explanation, "explanation")?.inner;
        write_optional(since_ns, nanos(Some(inner.since)));
        write_optional(heard_ns, nanos(inner.heard));
        write_optional(acked_ns, nanos(inner.acked.map(|acked| acked.ago)));
        write_optional(rtt_ns, nanos(inner.acked.map(|acked| acked.rtt)));
        write_optional(dead_in_ns, nanos(inner.dead_in));
        Ok(())
    })
}

/// Returns the number of members that took part in the current or last suspicion. For this node, it
/// counts the members that suspected it recently. Returns 0 for NULL.
///
/// Memory: borrows `explanation`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_explanation_accuser_count(explanation: Option<&gossip_explanation_t>) -> usize {
    or_on_panic(0, || explanation.map_or(0, |explanation| explanation.suspecters.len()))
}

/// Returns the name of the suspecting member at `index`. The member that started the suspicion
/// comes first. For this node, the most recent comes first.
///
/// Memory: the string lives as long as `explanation`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_explanation_accuser_at(
    explanation: Option<&gossip_explanation_t>,
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let suspecters = &required(explanation, "explanation")?.suspecters;
        let suspecter =
            suspecters.get(index).ok_or_else(|| Failure::out_of_range(index, suspecters.len()))?;
        write_optional(name, suspecter.as_ptr());
        Ok(())
    })
}

/// Frees an explanation.
///
/// Memory: frees `explanation`, its strings and its member. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_explanation_free(explanation: Option<Box<gossip_explanation_t>>) {
    or_on_panic((), || drop(explanation));
}
