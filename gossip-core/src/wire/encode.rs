//! Writes messages: the type byte, then a record with its keys in ascending order.

use super::link::{CAN_READ_HEADERS, Hello, Welcome};
use super::message::{
    Ack, Alive, Dead, ErrorReply, IndirectPing, Message, MessageType, Nack, NodeRecord, Ping, PingSource,
    PushPullHeader, Suspect, UserHeader, blob_bytes,
};
use super::msgpack::write::Writer;
use super::watch::WatchRequest;

/// Appends a message for a datagram, without layers.
pub fn encode(message: &Message<'_>, out: &mut Vec<u8>) {
    match message {
        Message::Ping(ping) => encode_ping(ping, out),
        Message::IndirectPing(ping) => encode_indirect_ping(ping, out),
        Message::Ack(ack) => encode_ack(ack, out),
        Message::Nack(nack) => encode_nack(nack, out),
        Message::Suspect(suspect) => encode_suspect(suspect, out),
        Message::Alive(alive) => encode_alive(alive, out),
        Message::Dead(dead) => encode_dead(dead, out),
        Message::Crashed(dead, boot_id) => encode_crashed(dead, *boot_id, out),
        Message::Map(payload) => {
            out.push(MessageType::Map as u8);
            out.extend_from_slice(payload);
        }
        Message::User(payload) => {
            out.push(MessageType::User as u8);
            out.extend_from_slice(payload);
        }
    }
}

/// Appends a ping.
pub fn encode_ping(ping: &Ping<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::Ping as u8);
    let greets = !ping.alive.is_empty();
    let record = Writer::record(out, 2 + u8::from(greets) + source_fields(&ping.source))
        .only_if(greets, |record| record.text("Alive", &ping.alive));
    source(record.text("Node", &ping.node).unsigned("SeqNo", ping.seq), &ping.source);
}

/// Appends a request for an indirect ping.
pub fn encode_indirect_ping(ping: &IndirectPing<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::IndirectPing as u8);
    let record = Writer::record(out, 5 + source_fields(&ping.source))
        .boolean("Nack", ping.nack)
        .text("Node", &ping.node)
        .unsigned("Port", ping.port.into())
        .unsigned("SeqNo", ping.seq);
    source(record, &ping.source).blob("Target", &ping.target);
}

/// Appends an ack.
pub fn encode_ack(ack: &Ack<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::Ack as u8);
    Writer::record(out, 2 + u8::from(ack.boot_id != 0) + u8::from(ack.sum != 0))
        .blob("Payload", &ack.payload)
        .unsigned("SeqNo", ack.seq)
        .boot_id(ack.boot_id)
        .only_if(ack.sum != 0, |record| record.long("Sum", ack.sum));
}

/// Appends a nack.
pub fn encode_nack(nack: &Nack, out: &mut Vec<u8>) {
    out.push(MessageType::Nack as u8);
    Writer::record(out, 1).unsigned("SeqNo", nack.seq);
}

/// Appends the response to a refused stream.
pub fn encode_error_reply(reply: &ErrorReply<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::Err as u8);
    Writer::record(out, 1).text("Error", &reply.text);
}

/// Appends a suspect message.
pub fn encode_suspect(suspect: &Suspect<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::Suspect as u8);
    Writer::record(out, 3)
        .text("From", &suspect.from)
        .unsigned("Incarnation", suspect.incarnation)
        .text("Node", &suspect.node);
}

/// Appends an alive message.
pub fn encode_alive(alive: &Alive<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::Alive as u8);
    let optional = [alive.features > 0, alive.boot_id != 0, alive.topics.is_some()];
    Writer::record(out, 6 + optional.map(u8::from).iter().sum::<u8>())
        .blob("Addr", &alive.addr)
        .unsigned("Incarnation", alive.incarnation)
        .blob("Meta", &alive.meta)
        .text("Node", &alive.node)
        .unsigned("Port", alive.port.into())
        .only_if(alive.features > 0, |record| record.unsigned("Relay", alive.features.into()))
        .boot_id(alive.boot_id)
        .only_if(alive.topics.is_some(), |record| record.blob("Topics", &alive.topics))
        .blob("Vsn", &alive.versions);
}

/// Appends a dead message.
pub fn encode_dead(dead: &Dead<'_>, out: &mut Vec<u8>) {
    out.push(MessageType::Dead as u8);
    Writer::record(out, 3)
        .text("From", &dead.from)
        .unsigned("Incarnation", dead.incarnation)
        .text("Node", &dead.node);
}

/// Names the node for which the rest of a datagram is meant. It is a `dead` message without an incarnation, which nodes
/// without this check, such as memberlist, ignore.
pub fn encode_receiver(node: &[u8], out: &mut Vec<u8>) {
    out.push(MessageType::Dead as u8);
    Writer::record(out, 1).text("Node", node);
}

/// The most bytes that [`encode_receiver`] writes, apart from the name.
pub const RECEIVER_OVERHEAD: usize = 10;

/// Appends a dead message that reports the end of the process with this boot id.
pub fn encode_crashed(dead: &Dead<'_>, boot_id: u64, out: &mut Vec<u8>) {
    out.push(MessageType::Dead as u8);
    Writer::record(out, 4)
        .long("Crashed", boot_id)
        .text("From", &dead.from)
        .unsigned("Incarnation", dead.incarnation)
        .text("Node", &dead.node);
}

/// A ping for a stream that asks to keep the connection as a watch.
pub fn encode_watch(seq: u32, node: &[u8], request: &WatchRequest, out: &mut Vec<u8>) {
    out.push(MessageType::Ping as u8);
    Writer::record(out, 3).text("Node", node).unsigned("SeqNo", seq).text("Watch", &request.encode());
}

/// A TCP ping that opens the connection of a link.
pub fn encode_hello(seq: u32, node: &[u8], hello: &Hello, out: &mut Vec<u8>) {
    out.push(MessageType::Ping as u8);
    Writer::record(out, 3).text("Link", &hello.encode()).text("Node", node).unsigned("SeqNo", seq);
}

/// The ack that accepts a hello.
pub fn encode_welcome(seq: u32, welcome: &Welcome, boot_id: u64, out: &mut Vec<u8>) {
    out.push(MessageType::Ack as u8);
    Writer::record(out, 3 + u8::from(boot_id != 0))
        .unsigned("Can", CAN_READ_HEADERS.into())
        .blob("Payload", &Some(welcome.encode().into()))
        .unsigned("SeqNo", seq)
        .boot_id(boot_id);
}

/// Without a type byte.
pub fn encode_push_pull_header(header: &PushPullHeader<'_>, out: &mut Vec<u8>) {
    let has_relay = !header.relay.is_empty();
    Writer::record(out, 3 + u8::from(has_relay) + u8::from(header.is_waiting))
        .boolean("Join", header.join)
        .int("Nodes", header.nodes)
        .only_if(has_relay, |record| record.text("Relay", &header.relay))
        .int("UserStateLen", header.user_state_len)
        .only_if(header.is_waiting, |record| record.boolean("Waiting", true));
}

/// Without a type byte.
pub fn encode_node_record(node: &NodeRecord<'_>, out: &mut Vec<u8>) {
    let optional = [node.features > 0, node.boot_id != 0, node.topics.is_some()];
    Writer::record(out, 7 + optional.map(u8::from).iter().sum::<u8>())
        .blob("Addr", &node.addr)
        .unsigned("Incarnation", node.incarnation)
        .blob("Meta", &node.meta)
        .text("Name", &node.name)
        .unsigned("Port", node.port.into())
        .only_if(node.features > 0, |record| record.unsigned("Relay", node.features.into()))
        .boot_id(node.boot_id)
        .int("State", node.state)
        .only_if(node.topics.is_some(), |record| record.blob("Topics", &node.topics))
        .blob("Vsn", &node.versions);
}

/// Without a type byte.
pub fn encode_user_header(header: &UserHeader<'_>, out: &mut Vec<u8>) {
    let asks = !header.ack.is_empty();
    let is_step = !header.step.is_empty();
    let optional = [asks, header.map > 0, header.rows > 0, is_step, !header.to.is_empty()];
    Writer::record(out, 1 + optional.map(u8::from).iter().sum::<u8>())
        .only_if(asks, |record| record.text("Ack", &header.ack))
        .only_if(header.map > 0, |record| record.int("Map", header.map))
        .only_if(header.rows > 0, |record| record.int("Rows", header.rows))
        .only_if(is_step, |record| record.text("Step", &header.step))
        .only_if(!header.to.is_empty(), |record| record.text("To", &header.to))
        .int("UserMsgLen", header.len);
}

/// Which fields are written, address, name and port: Go leaves out empty ones.
fn is_present(source: &PingSource<'_>) -> [bool; 3] {
    [!blob_bytes(&source.addr).is_empty(), !source.node.is_empty(), source.port != 0]
}

fn source_fields(source: &PingSource<'_>) -> u8 {
    is_present(source).map(u8::from).iter().sum()
}

fn source<'a>(record: Writer<'a>, source: &PingSource<'_>) -> Writer<'a> {
    let [addr, node, port] = is_present(source);
    record
        .only_if(addr, |record| record.blob("SourceAddr", &source.addr))
        .only_if(node, |record| record.text("SourceNode", &source.node))
        .only_if(port, |record| record.unsigned("SourcePort", source.port.into()))
}
