//! The result of `gossip_pool_doctor`.

use std::ffi::{CString, c_char};
use std::mem::MaybeUninit;

use gossip_core::Diagnosis;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::{Failure, c_text};
use crate::boundary::pointers::{required, write_optional};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::nanos;

/// The result of `gossip_pool_doctor`. It is immutable.
pub struct gossip_diagnosis_t {
    text: CString,
    is_healthy: bool,
    checks: Vec<CheckText>,
    findings: Vec<FindingText>,
}

struct CheckText {
    name: CString,
    result: i32,
    took: i64,
    detail: CString,
}

struct FindingText {
    code: i32,
    name: CString,
    sentence: CString,
}

/// The result of one check in a diagnosis.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
pub enum gossip_check_t {
    /// The check passed.
    GOSSIP_CHECK_OK = 0,
    /// The check failed.
    GOSSIP_CHECK_FAILED = 1,
    /// The check was inconclusive.
    GOSSIP_CHECK_UNKNOWN = 2,
}

/// The conclusions of a diagnosis. The numbers never change; later versions may add more.
#[repr(C)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum gossip_finding_t {
    /// No check found a problem.
    GOSSIP_FINDING_HEALTHY = 0,
    /// The local operating system refuses to send datagrams to the peer.
    GOSSIP_FINDING_CANNOT_SEND = 1,
    /// The peer responds neither to this node nor to the members that pinged it on request.
    GOSSIP_FINDING_UNREACHABLE = 2,
    /// Other members don't respond to this node either.
    GOSSIP_FINDING_CUT_OFF = 3,
    /// The host answers, but nothing listens on that port.
    GOSSIP_FINDING_NOT_LISTENING = 4,
    /// The peer is reachable, but this node can't open a TCP connection to it.
    GOSSIP_FINDING_TCP_OUT_BLOCKED = 5,
    /// A TCP connection is made, but nothing responds on it.
    GOSSIP_FINDING_TCP_SILENT = 6,
    /// Datagrams to the peer are lost, but datagrams from it arrive.
    GOSSIP_FINDING_UDP_OUT_BLOCKED = 7,
    /// Datagrams are lost in at least one direction.
    GOSSIP_FINDING_UDP_BLOCKED = 8,
    /// No member responds to this node's datagrams, so UDP is blocked locally.
    GOSSIP_FINDING_UDP_BLOCKED_HERE = 9,
    /// Some small datagrams are lost.
    GOSSIP_FINDING_UDP_LOSSY = 10,
    /// Small datagrams arrive, but full-size datagrams don't: the path MTU is too small.
    GOSSIP_FINDING_LARGE_DATAGRAMS_LOST = 11,
    /// The peer doesn't use this pool's label.
    GOSSIP_FINDING_LABEL_MISMATCH = 12,
    /// The peer closes the connection without a response: it has another label, pool id or framing.
    GOSSIP_FINDING_OTHER_POOL = 13,
    /// One side encrypts with a key that the other doesn't have.
    GOSSIP_FINDING_KEY_MISMATCH = 14,
    /// The peer encrypts, but this pool doesn't.
    GOSSIP_FINDING_KEYS_MISSING_HERE = 15,
    /// This pool encrypts, but the peer doesn't.
    GOSSIP_FINDING_KEYS_MISSING_THERE = 16,
    /// Another protocol answers at the address.
    GOSSIP_FINDING_NOT_MEMBERLIST = 17,
    /// The node at the address has a different name.
    GOSSIP_FINDING_OTHER_NAME = 18,
    /// The peer and this node have no protocol version in common.
    GOSSIP_FINDING_VERSION_MISMATCH = 19,
    /// The peer's datagrams arrive, but can't be decoded.
    GOSSIP_FINDING_DATAGRAMS_REFUSED = 20,
    /// The peer's address is outside `cidrs_allowed`.
    GOSSIP_FINDING_NOT_ALLOWED = 21,
    /// The peer responds, but doesn't list this node as a member.
    GOSSIP_FINDING_NOT_LISTED = 22,
    /// This host no longer has its advertised address.
    GOSSIP_FINDING_ADDRESS_LOST = 23,
    /// This node has no watch (an idle TCP connection that reveals a crash), so only probes find
    /// crashes.
    GOSSIP_FINDING_NO_WATCH = 24,
    /// A topic of the peer is stuck, failing, late or overloaded.
    GOSSIP_FINDING_TOPIC_TROUBLE = 25,
    /// Requests or reliable messages from this node to the peer keep failing.
    GOSSIP_FINDING_CALLS_FAIL = 26,
    /// The peer's own calls to some members keep failing.
    GOSSIP_FINDING_ITS_CALLS_FAIL = 27,
    /// Short TCP messages pass, but full segments don't. The likely cause is the path's MTU.
    GOSSIP_FINDING_LARGE_SEGMENTS_LOST = 28,
    /// The peer responds at the target, but not at the address that it advertises.
    GOSSIP_FINDING_ADVERTISED_UNREACHABLE = 29,
    /// The peer responds at the target, but not on its own port.
    GOSSIP_FINDING_PORT_UNREACHABLE = 30,
}

impl From<Diagnosis> for gossip_diagnosis_t {
    fn from(diagnosis: Diagnosis) -> Self {
        let checks = diagnosis.checks.iter().map(|check| CheckText {
            name: c_text(check.kind.name()),
            result: check.result as i32,
            took: nanos(check.took),
            detail: c_text(check.detail.as_str()),
        });
        let findings = diagnosis.findings.iter().map(|finding| FindingText {
            code: *finding as i32,
            name: c_text(finding.name()),
            sentence: c_text(diagnosis.sentence(*finding)),
        });
        Self {
            text: c_text(diagnosis.to_string()),
            is_healthy: diagnosis.is_healthy(),
            checks: checks.collect(),
            findings: findings.collect(),
        }
    }
}

/// Returns a readable report: a line for each check, then the conclusions. Empty for NULL.
///
/// Memory: the string lives as long as `diagnosis`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_diagnosis_text(diagnosis: Option<&gossip_diagnosis_t>) -> *const c_char {
    or_on_panic(c"".as_ptr(), || diagnosis.map_or(c"".as_ptr(), |diagnosis| diagnosis.text.as_ptr()))
}

/// Returns 1 if no problem was found, and 0 otherwise or for NULL.
///
/// Memory: borrows `diagnosis`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_diagnosis_is_healthy(diagnosis: Option<&gossip_diagnosis_t>) -> i32 {
    or_on_panic(0, || diagnosis.map_or(0, |diagnosis| diagnosis.is_healthy.into()))
}

/// Returns the number of conclusions, which is at least 1, or 0 for NULL.
///
/// Memory: borrows `diagnosis`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_diagnosis_finding_count(diagnosis: Option<&gossip_diagnosis_t>) -> usize {
    or_on_panic(0, || diagnosis.map_or(0, |diagnosis| diagnosis.findings.len()))
}

/// Returns the conclusion at `index`: its `gossip_finding_t`, its name (such as `udp_blocked`), and
/// a sentence that says what to check. The most important comes first. Each out-parameter may be
/// NULL.
///
/// Memory: the strings live as long as `diagnosis`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_diagnosis_finding_at(
    diagnosis: Option<&gossip_diagnosis_t>,
    index: usize,
    finding: Option<&mut MaybeUninit<i32>>,
    name: Option<&mut MaybeUninit<*const c_char>>,
    sentence: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let findings = &required(diagnosis, "diagnosis")?.findings;
        let found = findings.get(index).ok_or_else(|| Failure::out_of_range(index, findings.len()))?;
        write_optional(finding, found.code);
        write_optional(name, found.name.as_ptr());
        write_optional(sentence, found.sentence.as_ptr());
        Ok(())
    })
}

/// Returns the number of checks, or 0 for NULL.
///
/// Memory: borrows `diagnosis`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_diagnosis_check_count(diagnosis: Option<&gossip_diagnosis_t>) -> usize {
    or_on_panic(0, || diagnosis.map_or(0, |diagnosis| diagnosis.checks.len()))
}

/// Returns the check at `index`: its name (`lookup`, `send`, `tcp_out`, `talk`, `tcp_in`, `udp`,
/// `udp_full`, `udp_in`, `helpers`, `version`, `listed`, `address`, `own_port`, `mtu_out`,
/// `mtu_in`, `watch`, `topics`, `calls` or `its_calls`), its `gossip_check_t`, its duration (-1 if it
/// has none), and a description.
/// Each out-parameter may be NULL.
///
/// Memory: the strings live as long as `diagnosis`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_diagnosis_check_at(
    diagnosis: Option<&gossip_diagnosis_t>,
    index: usize,
    name: Option<&mut MaybeUninit<*const c_char>>,
    result: Option<&mut MaybeUninit<i32>>,
    took_ns: Option<&mut MaybeUninit<i64>>,
    detail: Option<&mut MaybeUninit<*const c_char>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let checks = &required(diagnosis, "diagnosis")?.checks;
        let check = checks.get(index).ok_or_else(|| Failure::out_of_range(index, checks.len()))?;
        write_optional(name, check.name.as_ptr());
        write_optional(result, check.result);
        write_optional(took_ns, check.took);
        write_optional(detail, check.detail.as_ptr());
        Ok(())
    })
}

/// Frees a diagnosis.
///
/// Memory: frees `diagnosis` and its strings. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_diagnosis_free(diagnosis: Option<Box<gossip_diagnosis_t>>) {
    or_on_panic((), || drop(diagnosis));
}

#[cfg(test)]
mod tests {
    use gossip_core::{CheckResult, Finding};

    use super::*;

    #[test]
    fn the_numbers_are_those_of_the_core() {
        assert_eq!(Finding::ALL.len() - 1, gossip_finding_t::GOSSIP_FINDING_PORT_UNREACHABLE as usize);
        let pairs = [
            (Finding::CutOff, gossip_finding_t::GOSSIP_FINDING_CUT_OFF),
            (Finding::UdpBlocked, gossip_finding_t::GOSSIP_FINDING_UDP_BLOCKED),
            (Finding::LabelMismatch, gossip_finding_t::GOSSIP_FINDING_LABEL_MISMATCH),
            (Finding::VersionMismatch, gossip_finding_t::GOSSIP_FINDING_VERSION_MISMATCH),
        ];
        for (finding, number) in pairs {
            assert_eq!(finding as i32, number as i32);
        }
        assert_eq!(CheckResult::Unknown as i32, gossip_check_t::GOSSIP_CHECK_UNKNOWN as i32);
    }
}
