//! Events and their getters.

use std::ffi::c_char;
use std::mem::MaybeUninit;
use std::net::{SocketAddr, TcpStream};
use std::sync::Mutex;

use bytes::Bytes;
use gossip_core::{
    Answer, CallResult, Error, Event, Member, NodeName, Notice, Output, PeerState, PoolId, Publication,
    Question, RequestEnd, Source,
};
use gossip_os::Origin;

use crate::boundary::entry::{or_on_panic, uncancellable};
use crate::boundary::failure::Failure;
use crate::boundary::pointers::{bytes_ptr, required, terminated, terminated_ptr, write_optional};
use crate::boundary::status::Status::{GOSSIP_ERR_NOT_FOUND, GOSSIP_OK};
use crate::boundary::status::gossip_status_t;
use crate::boundary::timeout::nanos;
use crate::values::addr::gossip_addr_t;
use crate::values::entries::gossip_entry_t;
use crate::values::event_type::gossip_event_type_t::{self, *};
use crate::values::joined::gossip_joined_t;
use crate::values::members::{gossip_member_t, gossip_members_t};
use crate::values::message::{delivery_code, gossip_message_t};
use crate::values::publication::IncomingPublication;
use crate::values::record::{gossip_record_pool, gossip_record_t};
use crate::values::request::IncomingRequest;

/// An event from a queue. It is thread-safe. The pointers that its getters return are valid until
/// it is freed.
pub struct gossip_event_t {
    pub(crate) kind: gossip_event_type_t,
    tag: u64,
    pool_id: i32,
    member: Option<Box<gossip_member_t>>,
    other_member: Option<Box<gossip_member_t>>,
    members: Option<Box<gossip_members_t>>,
    content: Content,
    is_join: bool,
    rtt_ns: i64,
    dropped: u64,
    returned: usize,
    missing: usize,
    /// Kind and step of a migration.
    migrated: (i32, i32),
    joined: Option<Box<gossip_joined_t>>,
    entry: Option<Box<gossip_entry_t>>,
    record: Option<Box<gossip_record_t>>,
    /// The name and address of the node that sent a state.
    state_sender: Option<Box<(Box<[u8]>, SocketAddr)>>,
    /// The `gossip_delivery_t` of a reliable message that was sent, or 0.
    pub(crate) delivery: i32,
    /// `None` in a successful result that the other fields describe, so that a frequent result needs no allocation.
    pub(crate) outcome: Option<Box<Outcome>>,
    pub(crate) request: Option<Box<IncomingRequest>>,
    /// Set until a question has been answered.
    pub(crate) answer: Option<Box<Mutex<Option<Answer>>>>,
    pub(crate) origin: Origin,
}

/// Where the data of an event is. The variants share their room, which keeps all events small.
enum Content {
    None,
    Data(Bytes),
    Message(gossip_message_t),
    Publication(IncomingPublication),
}

/// How an asynchronous call ended.
pub(crate) struct Outcome {
    pub(crate) result: Result<Output, Failure>,
    /// The connection of a dial, until the program takes it.
    pub(crate) connection: Mutex<Option<TcpStream>>,
    /// The result for each member of a request to all.
    pub(crate) parts: Vec<gossip_event_t>,
}

impl Outcome {
    fn new(result: Result<Output, Failure>) -> Self {
        Self { result, connection: Mutex::new(None), parts: Vec::new() }
    }
}

impl From<Event> for gossip_event_t {
    fn from(event: Event) -> Self {
        match event {
            Event::Told { source, notice } => Self::from_notice(notice).of(source),
            Event::Asked { source, question, answer } => {
                Self { answer: Some(Box::new(Mutex::new(Some(answer)))), ..Self::from_question(question) }
                    .of(source)
            }
            Event::Requested { source, message, responder } => Self {
                content: Content::Message(message.into()),
                request: Some(Box::new(IncomingRequest::new(responder))),
                ..Self::new(GOSSIP_EVENT_REQUEST)
            }
            .of(source),
            Event::Published { source, publication } => {
                let mut event = Self::new(GOSSIP_EVENT_PUBLICATION);
                event.set_publication(source, publication);
                event
            }
            Event::PublicationsLost { source } => Self::new(GOSSIP_EVENT_PUBLICATIONS_LOST).of(source),
            Event::Logged { tag, record } => {
                let record = gossip_record_t::from(&record);
                let pool_id = gossip_record_pool(Some(&record));
                Self { tag, pool_id, record: Some(Box::new(record)), ..Self::new(GOSSIP_EVENT_LOG) }
            }
            Event::Result(call) => Self::finished(call),
            Event::Overflow { dropped } => Self::overflow(dropped),
            _ => Self::new(GOSSIP_EVENT_NONE),
        }
    }
}

impl gossip_event_t {
    fn data(&self) -> &[u8] {
        match &self.content {
            Content::None => &[],
            Content::Data(data) => data,
            Content::Message(message) => message.bytes(),
            Content::Publication(incoming) => incoming.publication.data(),
        }
    }

    pub(crate) fn publication(&self) -> Option<&Publication> {
        if let Content::Publication(incoming) = &self.content { Some(&incoming.publication) } else { None }
    }

    /// The name of the sender, followed by a NUL.
    fn sender(&self) -> Option<&[u8]> {
        match &self.content {
            Content::Message(message) => Some(message.sender()),
            Content::Publication(incoming) => Some(incoming.sender()),
            Content::None | Content::Data(_) => Some(&self.state_sender.as_ref()?.0),
        }
    }

    #[inline]
    pub(crate) fn new(kind: gossip_event_type_t) -> Self {
        Self {
            kind,
            tag: 0,
            pool_id: -1,
            member: None,
            other_member: None,
            members: None,
            content: Content::None,
            is_join: false,
            rtt_ns: 0,
            dropped: 0,
            returned: 0,
            missing: 0,
            migrated: (0, 0),
            joined: None,
            entry: None,
            record: None,
            state_sender: None,
            delivery: 0,
            outcome: None,
            request: None,
            answer: None,
            origin: Origin::here(),
        }
    }

    fn of(self, source: Source) -> Self {
        Self { tag: source.tag, pool_id: source.pool.0.into(), ..self }
    }

    /// Fills in a new PUBLICATION.
    #[inline]
    pub(crate) fn set_publication(&mut self, source: Source, publication: Publication) {
        (self.tag, self.pool_id) = (source.tag, source.pool.0.into());
        // A new event has no content to drop. An assignment would drop it, and so build the new content elsewhere first.
        let content = Content::Publication(IncomingPublication::new(publication));
        std::mem::forget(std::mem::replace(&mut self.content, content));
    }

    fn about(kind: gossip_event_type_t, member: Member) -> Self {
        Self { member: Some(Box::new(gossip_member_t::new(member))), ..Self::new(kind) }
    }

    fn overflow(dropped: u64) -> Self {
        Self { dropped, ..Self::new(GOSSIP_EVENT_OVERFLOW) }
    }

    /// The result of a blocking request.
    pub(crate) fn reply_from(pool: PoolId, member: Option<Member>, data: Bytes) -> Self {
        let member = member.map(|member| Box::new(gossip_member_t::new(member)));
        Self {
            pool_id: pool.0.into(),
            member,
            content: Content::Data(data),
            ..Self::new(GOSSIP_EVENT_RESULT)
        }
    }

    /// The result of a request to all. `given` has the members in the same order, unless the pool has chosen them.
    pub(crate) fn results_of_all(pool: PoolId, ends: Vec<RequestEnd<Error>>, given: Vec<Member>) -> Self {
        let mut given = given.into_iter();
        let mut parts = Vec::with_capacity(ends.len());
        for end in ends {
            let listed = given.next();
            let member = end.chosen.map(|chosen| chosen.member).or(listed);
            parts.push(match end.result {
                Ok(data) => Self::reply_from(pool, member, data),
                Err(error) => {
                    let outcome = Outcome::new(Err(Failure::from(error).about(end.subject.as_deref())));
                    Self { outcome: Some(Box::new(outcome)), ..Self::reply_from(pool, member, Bytes::new()) }
                }
            });
        }
        let outcome = Outcome { parts, ..Outcome::new(Ok(Output::Done)) };
        Self { outcome: Some(Box::new(outcome)), ..Self::reply_from(pool, None, Bytes::new()) }
    }

    fn finished(call: CallResult) -> Self {
        let mut event = Self { tag: call.tag, pool_id: call.pool.0.into(), ..Self::new(GOSSIP_EVENT_RESULT) };
        event.member = call.chosen.map(|chosen| Box::new(gossip_member_t::new(chosen.member)));
        let outcome = match call.result {
            Ok(Output::Reply(data)) => return Self { content: Content::Data(data), ..event },
            Ok(Output::Metrics(text)) => return Self { content: Content::Data(text.into()), ..event },
            Ok(Output::Sent(delivery)) => return Self { delivery: delivery_code(delivery), ..event },
            Ok(Output::Joined(joined)) => return Self { joined: Some(Box::new(joined.into())), ..event },
            Ok(Output::Pinged(rtt)) => return Self { rtt_ns: nanos(Some(rtt)), ..event },
            Ok(Output::Connection(stream)) => {
                Outcome { connection: Mutex::new(Some(stream)), ..Outcome::new(Ok(Output::Done)) }
            }
            Ok(output) => Outcome::new(Ok(output)),
            Err(error) => {
                Outcome::new(Err(Failure::of_call(error, call.is_late).about(call.subject.as_deref())))
            }
        };
        Self { outcome: Some(Box::new(outcome)), ..event }
    }

    fn from_notice(notice: Notice) -> Self {
        match notice {
            Notice::Joined(member) => Self::about(GOSSIP_EVENT_JOIN, member),
            Notice::Left(member) => Self::about(GOSSIP_EVENT_LEAVE, member),
            Notice::Updated(member) => Self::about(GOSSIP_EVENT_UPDATE, member),
            Notice::Restarted(member) => Self::about(GOSSIP_EVENT_RESTART, member),
            Notice::Suspected(member) => Self::about(GOSSIP_EVENT_SUSPECT, member),
            Notice::BroadcastRoom => Self::new(GOSSIP_EVENT_BROADCAST_ROOM),
            Notice::DeclaredDead => Self::new(GOSSIP_EVENT_DECLARED_DEAD),
            Notice::Servers => Self::new(GOSSIP_EVENT_SERVERS),
            Notice::Conflict { existing, other } => Self {
                other_member: Some(Box::new(gossip_member_t::claimant(other))),
                ..Self::about(GOSSIP_EVENT_CONFLICT, existing)
            },
            Notice::Message(message) => {
                Self { content: Content::Message(message.into()), ..Self::new(GOSSIP_EVENT_MESSAGE) }
            }
            Notice::RemoteState(peer) => Self {
                state_sender: Some(Box::new((sender_of(&peer), peer.from))),
                content: Content::Data(peer.state),
                is_join: peer.join,
                ..Self::new(GOSSIP_EVENT_REMOTE_STATE)
            },
            Notice::Pinged { member, rtt, payload } => Self {
                content: Content::Data(payload),
                rtt_ns: nanos(Some(rtt)),
                ..Self::about(GOSSIP_EVENT_PING_COMPLETE, member)
            },
            Notice::Entry(change) => {
                Self { entry: gossip_entry_t::changed(change).map(Box::new), ..Self::new(GOSSIP_EVENT_ENTRY) }
            }
            Notice::Isolated => Self::new(GOSSIP_EVENT_ISOLATED),
            Notice::Healed { returned, missing } => {
                Self { returned, missing, ..Self::new(GOSSIP_EVENT_HEALED) }
            }
            Notice::BroadcastsLost => Self::new(GOSSIP_EVENT_BROADCASTS_LOST),
            Notice::Migrated(migrated) => Self {
                content: name_as_data(&migrated.by),
                migrated: (migrated.kind as i32, migrated.step as i32),
                ..Self::new(GOSSIP_EVENT_MIGRATED)
            },
            Notice::SeedsTried(joined) => {
                Self { joined: Some(Box::new(joined.into())), ..Self::new(GOSSIP_EVENT_SEEDS_TRIED) }
            }
            Notice::Overflow { dropped } => Self::overflow(dropped),
            Notice::Ended => Self::new(GOSSIP_EVENT_SHUTDOWN),
            _ => Self::new(GOSSIP_EVENT_NONE),
        }
    }

    fn from_question(question: Question) -> Self {
        match question {
            Question::LocalState { join } => {
                Self { is_join: join, ..Self::new(GOSSIP_EVENT_ASK_LOCAL_STATE) }
            }
            Question::AdmitMerge(members) => Self {
                members: Some(Box::new(gossip_members_t::new(&members, 0))),
                ..Self::new(GOSSIP_EVENT_ASK_MERGE)
            },
            Question::AdmitAlive(member) => Self::about(GOSSIP_EVENT_ASK_ALIVE, member),
            Question::AllowStreamPing(name) => {
                Self { content: name_as_data(&name), ..Self::new(GOSSIP_EVENT_ASK_TCP_PING) }
            }
            _ => Self::new(GOSSIP_EVENT_NONE),
        }
    }
}

/// The name of the node that sent a state, followed by a NUL.
pub(crate) fn sender_of(peer: &PeerState) -> Box<[u8]> {
    terminated(peer.sender.as_ref().map(NodeName::as_bytes).unwrap_or_default())
}

fn name_as_data(name: &NodeName) -> Content {
    Content::Data(Bytes::copy_from_slice(name.as_bytes()))
}

/// Returns the `gossip_event_type_t` of an event, or GOSSIP_EVENT_NONE for NULL.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_type(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(GOSSIP_EVENT_NONE as i32, || event.map_or(GOSSIP_EVENT_NONE, |event| event.kind) as i32)
}

/// Returns the id of the event's pool, or -1 if it has none.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_pool_id(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(-1, || event.map_or(-1, |event| event.pool_id))
}

/// Returns the `tag` that you passed to `gossip_pool_config_set_queue`, to `gossip_set_log_queue`,
/// to `gossip_pool_serve`, to `gossip_pool_subscribe` or to an asynchronous call. Returns 0 for
/// OVERFLOW and for NULL.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_tag(event: Option<&gossip_event_t>) -> u64 {
    or_on_panic(0, || event.map_or(0, |event| event.tag))
}

/// Returns the member that an event is about, or NULL.
///
/// Memory: the member lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_member(event: Option<&gossip_event_t>) -> Option<&gossip_member_t> {
    or_on_panic(None, || event?.member.as_deref())
}

/// Returns the node that claims a member's name in a CONFLICT, or NULL.
///
/// Memory: the member lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_other_member(event: Option<&gossip_event_t>) -> Option<&gossip_member_t> {
    or_on_panic(None, || event?.other_member.as_deref())
}

/// Returns the members of an ASK_MERGE, or NULL.
///
/// Memory: the snapshot lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_members(event: Option<&gossip_event_t>) -> Option<&gossip_members_t> {
    or_on_panic(None, || event?.members.as_deref())
}

/// Returns the `gossip_migration_kind_t` of a MIGRATED event, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_migration_kind(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(0, || event.map_or(0, |event| event.migrated.0))
}

/// Returns the `gossip_step_t` of a MIGRATED event, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_step(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(0, || event.map_or(0, |event| event.migrated.1))
}

/// Returns the bytes of a message, publication, request, reply, state, ack payload, name or
/// scrape, depending on the type. They aren't NUL-terminated. For other events the length is 0. The
/// pointer is never NULL. `len` may be NULL.
///
/// Memory: the bytes live as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_data(
    event: Option<&gossip_event_t>,
    len: Option<&mut MaybeUninit<usize>>,
) -> *const u8 {
    let data: &[u8] = or_on_panic(&[], || event.map_or(&[], gossip_event_t::data));
    write_optional(len, data.len());
    bytes_ptr(data)
}

/// Returns the topic of a REQUEST. Empty for other events.
///
/// Memory: the string lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_topic(event: Option<&gossip_event_t>) -> *const c_char {
    terminated_ptr(or_on_panic(None, || Some(event?.request.as_ref()?.topic())), None)
}

/// Returns the subject of a PUBLICATION. Empty for other events.
///
/// Memory: the string lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_subject(event: Option<&gossip_event_t>) -> *const c_char {
    terminated_ptr(or_on_panic(None, || Some(event?.publication()?.terminated_subject())), None)
}

/// Returns the name of the node that sent a PUBLICATION, even if it is no longer a member. It may
/// contain any bytes, and is followed by a NUL. For a MESSAGE, REQUEST or REMOTE_STATE it is as in
/// `gossip_message_sender_name`, and for other events it is empty. `len` may be NULL.
///
/// Memory: the name lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_sender_name(
    event: Option<&gossip_event_t>,
    len: Option<&mut MaybeUninit<usize>>,
) -> *const c_char {
    terminated_ptr(or_on_panic(None, || event?.sender()), len)
}

/// Returns the source address of a MESSAGE or REQUEST, like `gossip_message_from`.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_from(
    event: Option<&gossip_event_t>,
    addr: Option<&mut MaybeUninit<gossip_addr_t>>,
) -> gossip_status_t {
    let from = or_on_panic(None, || message_of(event).map(gossip_message_t::addr));
    if let (Some(from), Some(addr)) = (from, addr) {
        addr.write(from);
        return GOSSIP_OK as i32;
    }
    uncancellable(None, || {
        required(event, "event")?;
        from.ok_or_else(|| Failure::argument(GOSSIP_ERR_NOT_FOUND, "event", "is not a message"))?;
        Err(Failure::null("addr"))
    })
}

/// Returns 1 for a reliable message or a request, and 0 for datagrams, broadcasts and other events.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_is_reliable(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(0, || message_of(event).is_some_and(gossip_message_t::is_reliable).into())
}

/// Returns the details of a MESSAGE or REQUEST, such as its sender, or NULL.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_message(event: Option<&gossip_event_t>) -> Option<&gossip_message_t> {
    or_on_panic(None, || message_of(event))
}

fn message_of(event: Option<&gossip_event_t>) -> Option<&gossip_message_t> {
    if let Content::Message(message) = &event?.content { Some(message) } else { None }
}

/// Returns 1 if a state is exchanged as part of a join, and 0 otherwise.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_is_join(event: Option<&gossip_event_t>) -> i32 {
    or_on_panic(0, || event.is_some_and(|event| event.is_join).into())
}

/// Returns the sender of a REMOTE_STATE event. `name` receives the name of the member, which is
/// followed by a NUL and is empty if the member is unknown. `addr` receives the peer address of the
/// connection. Each out-parameter may be NULL.
///
/// Memory: `name` lives as long as `event`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn gossip_event_state_sender(
    event: Option<&gossip_event_t>,
    name: Option<&mut MaybeUninit<*const c_char>>,
    len: Option<&mut MaybeUninit<usize>>,
    addr: Option<&mut MaybeUninit<gossip_addr_t>>,
) -> gossip_status_t {
    uncancellable(None, || {
        let missing = || Failure::new(GOSSIP_ERR_NOT_FOUND, "event is not a remote state");
        let (sender, from) = required(event, "event")?.state_sender.as_deref().ok_or_else(missing)?;
        write_optional(name, terminated_ptr(Some(sender), len));
        write_optional(addr, (*from).into());
        Ok(())
    })
}

/// Returns the round-trip time of a PING_COMPLETE or a successful `gossip_pool_ping_async` in
/// nanoseconds, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_rtt_ns(event: Option<&gossip_event_t>) -> i64 {
    or_on_panic(0, || event.map_or(0, |event| event.rtt_ns))
}

/// Returns the number of dropped events that an OVERFLOW reports, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_dropped(event: Option<&gossip_event_t>) -> u64 {
    or_on_panic(0, || event.map_or(0, |event| event.dropped))
}

/// Returns the number of lost members that are back after HEALED, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_returned(event: Option<&gossip_event_t>) -> usize {
    or_on_panic(0, || event.map_or(0, |event| event.returned))
}

/// Returns the number of members that are still lost after HEALED, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_missing(event: Option<&gossip_event_t>) -> usize {
    or_on_panic(0, || event.map_or(0, |event| event.missing))
}

/// Returns the result for each seed of a SEEDS_TRIED or a successful `gossip_pool_join_async`, or
/// NULL.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_joined(event: Option<&gossip_event_t>) -> Option<&gossip_joined_t> {
    or_on_panic(None, || event?.joined.as_deref())
}

/// Returns the entry that an ENTRY event is about. If the entry was deleted or has expired,
/// `gossip_entry_value` returns NULL for it.
///
/// If this function itself returns NULL for an ENTRY event, any entry may have changed, so read the
/// whole map with `gossip_pool_entries`. It also returns NULL for other types of event.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_entry(event: Option<&gossip_event_t>) -> Option<&gossip_entry_t> {
    or_on_panic(None, || event?.entry.as_deref())
}

/// Returns the record of a LOG event, or NULL.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_record(event: Option<&gossip_event_t>) -> Option<&gossip_record_t> {
    or_on_panic(None, || event?.record.as_deref())
}

/// Frees an event. An unanswered question gets its default answer immediately, and an unanswered
/// request fails.
///
/// Memory: frees `event` and its contents. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_free(event: Option<Box<gossip_event_t>>) {
    // Only questions, requests and results have destructors that make system calls.
    let is_plain = event
        .as_ref()
        .is_none_or(|event| event.answer.is_none() && event.request.is_none() && event.outcome.is_none());
    let free = || {
        if let Some(event) = event {
            event.free();
        }
    };
    if is_plain {
        return or_on_panic((), free);
    }
    uncancellable(None, || {
        free();
        Ok(())
    });
}

#[cfg(test)]
mod tests {
    use gossip_core::internal::pool::samples;

    use super::*;
    use crate::values::event_type::kinds_of;

    const C_HEADER: &str = include_str!("../../../include/gossip/gossip.h");
    const CPP_EVENTS: &str = include_str!("../../../include/gossip/events.hpp");
    const CPP_HOOKS: &str = include_str!("../../../include/gossip/delegates.hpp");
    const MANUAL: &str = include_str!("../../../docs/guides/events.md");

    fn assert_is_declared(kind: gossip_event_type_t, sample: &dyn std::fmt::Debug) {
        assert_ne!(kind, GOSSIP_EVENT_NONE, "{sample:?} has no event type");
        let enumerator = format!("{} = {kind:?},", kind.name().to_string_lossy());
        assert!(CPP_EVENTS.contains(&enumerator), "events.hpp lacks `{enumerator}`");
    }

    #[test]
    fn every_notice_has_an_event_type_a_callback_and_a_row_in_the_manual() {
        for notice in samples::notices() {
            let kind = gossip_event_t::from_notice(notice.clone()).kind;
            assert_is_declared(kind, &notice);
            assert!(kinds_of(1 << kind as u64).want(&notice), "{kind:?} does not select {notice:?}");

            let cell = format!("| {} |", kind.name().to_string_lossy().to_uppercase());
            let Some(row) = MANUAL.lines().find(|line| line.contains(&cell)) else {
                panic!("guides/events.md has no row for {kind:?}");
            };
            let callback = row.split('`').nth(1).expect("the row names a callback");
            // The manual says that this event is only available from a queue.
            if kind != GOSSIP_EVENT_SEEDS_TRIED {
                assert!(C_HEADER.contains(&format!("(*{callback})(")), "gossip.h lacks {callback}");
                assert!(CPP_HOOKS.contains(&format!("table.{callback} = ")), "C++ lacks {callback}");
            }
        }
    }

    #[test]
    fn every_question_has_an_event_type() {
        for question in samples::questions() {
            assert_is_declared(gossip_event_t::from_question(question.clone()).kind, &question);
        }
    }
}
