//! Reads messages. Bytes after a record are ignored, as in Go.

use super::error::Refused;
use super::message::{
    Ack, Alive, Compressed, Dead, ErrorReply, IndirectPing, Message, MessageType, Nack, NodeRecord, Ping,
    PushPullHeader, Suspect, UserHeader,
};
use super::msgpack::read::Reader;

/// Reads a message in a datagram, without layers. Its first byte is the type.
pub fn decode(bytes: &[u8]) -> Result<Message<'_>, Refused> {
    let (&first, body) = bytes.split_first().ok_or(Refused::Empty)?;
    match MessageType::from_byte(first) {
        Some(MessageType::Ping) => decode_ping(body).map(Message::Ping),
        Some(MessageType::IndirectPing) => decode_indirect_ping(body).map(Message::IndirectPing),
        Some(MessageType::Ack) => decode_ack(body).map(Message::Ack),
        Some(MessageType::Nack) => decode_nack(body).map(Message::Nack),
        Some(MessageType::Suspect) => decode_suspect(body).map(Message::Suspect),
        Some(MessageType::Alive) => decode_alive(body).map(Message::Alive),
        Some(MessageType::Dead) => decode_death(body),
        Some(MessageType::User) => Ok(Message::User(body)),
        Some(MessageType::Map) => Ok(Message::Map(body)),
        _ => Err(Refused::UnknownType(first)),
    }
}

fn decode_death(bytes: &[u8]) -> Result<Message<'_>, Refused> {
    let mut dead = Dead::default();
    let mut crashed = None;
    Reader::new(bytes).record(Dead::FIELDS, |key, value| {
        if key != b"Crashed" {
            return dead.read(key, value);
        }
        crashed = Some(value.unsigned()?);
        Ok(())
    })?;
    Ok(match crashed {
        Some(boot_id) => Message::Crashed(dead, boot_id),
        None => Message::Dead(dead),
    })
}

/// The value of the key `name` in the record of a TCP ping, which memberlist ignores.
pub(super) fn decode_extension<T>(
    ping: &[u8],
    name: &[u8],
    decode: fn(&[u8]) -> Option<T>,
) -> Result<Option<T>, Refused> {
    let mut found = None;
    Reader::new(ping).record(&[], |key, value| {
        if key != name {
            return value.skip();
        }
        found = decode(&value.text()?);
        Ok(())
    })?;
    Ok(found)
}

/// The bits of the key `Can` in the record of a TCP ack. Only a welcome has the key.
pub(super) fn decode_abilities(ack: &[u8]) -> Result<u8, Refused> {
    let mut bits = 0;
    Reader::new(ack).record(&[], |key, value| {
        if key != b"Can" {
            return value.skip();
        }
        bits = value.bits()?;
        Ok(())
    })?;
    Ok(bits)
}

trait Decode<'a>: Default {
    /// The fields of Go's struct, in its order: a record may be an array of them, without keys.
    const FIELDS: &'static [&'static [u8]];

    fn read(&mut self, key: &[u8], value: &mut Reader<'a>) -> Result<(), Refused>;
}

/// Reads a record, and returns it with what follows it.
fn split<'a, R: Decode<'a>>(bytes: &'a [u8]) -> Result<(R, &'a [u8]), Refused> {
    let mut reader = Reader::new(bytes);
    let mut record = R::default();
    reader.record(R::FIELDS, |key, value| record.read(key, value))?;
    Ok((record, reader.rest()))
}

#[inline]
pub(super) fn split_node_record(bytes: &[u8]) -> Result<(NodeRecord<'_>, &[u8]), Refused> {
    split_sorted_node_record(bytes).map_or_else(|| split(bytes), Ok)
}

/// The same for fields in their usual forms and in the order of their keys, as memberlist writes them. Each key takes
/// one comparison.
#[inline]
fn split_sorted_node_record(bytes: &[u8]) -> Option<(NodeRecord<'_>, &[u8])> {
    let (&head, fields) = bytes.split_first()?;
    let mut reader = Reader::new(fields);
    let addr = reader.value_of(b"\xa4Addr")?.short_string()?;
    let incarnation = reader.value_of(b"\xabIncarnation")?.fast_u32()?;
    let meta = match reader.value_of(b"\xa4Meta\xc0") {
        Some(_) => None,
        None => Some(reader.value_of(b"\xa4Meta")?.short_string()?),
    };
    let name = reader.value_of(b"\xa4Name")?.short_string()?;
    let port = reader.value_of(b"\xa4Port")?.fast_u32()?.try_into().ok()?;
    let features = reader.value_of(b"\xa5Relay").map(Reader::fast_u32);
    let boot_id = reader.value_of(b"\xa5Start").map(Reader::fast_u32);
    let state = reader.value_of(b"\xa5State")?.fast_u32()?.into();
    let topics = match reader.value_of(b"\xa6Topics") {
        Some(value) => Some(value.short_string()?.into()),
        None => None,
    };
    let versions = reader.value_of(b"\xa3Vsn")?.short_string()?;
    let count = 7 + u8::from(features.is_some()) + u8::from(boot_id.is_some()) + u8::from(topics.is_some());
    let features = features.unwrap_or(Some(0))? as u8;
    let boot_id = boot_id.unwrap_or(Some(0))?.into();
    let addr = Some(addr.into());
    let meta = meta.map(Into::into);
    let versions = Some(versions.into());
    let name = name.into();
    let node = NodeRecord { name, addr, port, meta, incarnation, state, features, boot_id, topics, versions };
    (head == 0x80 | count).then_some((node, reader.rest()))
}

/// Each record with the keys of Go, then with those that memberlist does not have: the field, and the
/// function of [`Reader`] that reads it.
macro_rules! records {
    ($($function:ident -> $record:ty {
        $($key:literal: $($field:ident).+ = $read:ident,)+ $(; $($more:literal: $own:ident = $reads:ident,)+)?
    })+) => { $(
        /// Decodes the record that follows the type byte, and ignores any bytes after it.
        #[allow(clippy::needless_lifetimes, reason = "the type of the record names the lifetime")]
        pub fn $function<'a>(bytes: &'a [u8]) -> Result<$record, Refused> {
            split(bytes).map(|(record, _)| record)
        }

        impl<'a> Decode<'a> for $record {
            const FIELDS: &'static [&'static [u8]] = &[$($key),+];

            #[inline]
            fn read(&mut self, key: &[u8], value: &mut Reader<'a>) -> Result<(), Refused> {
                match key {
                    $($key => self.$($field).+ = value.$read()?,)+
                    $($($more => self.$own = value.$reads()?,)+)?
                    _ => value.skip()?,
                }
                Ok(())
            }
        }
    )+ };
}

records! {
    decode_ping -> Ping<'a> {
        b"SeqNo": seq = unsigned,
        b"Node": node = text,
        b"SourceAddr": source.addr = blob,
        b"SourcePort": source.port = unsigned,
        b"SourceNode": source.node = text,
        ; b"Alive": alive = text,
    }
    decode_indirect_ping -> IndirectPing<'a> {
        b"SeqNo": seq = unsigned,
        b"Target": target = blob,
        b"Port": port = unsigned,
        b"Node": node = text,
        b"Nack": nack = boolean,
        b"SourceAddr": source.addr = blob,
        b"SourcePort": source.port = unsigned,
        b"SourceNode": source.node = text,
    }
    decode_ack -> Ack<'a> { b"SeqNo": seq = unsigned, b"Payload": payload = blob, ; b"Start": boot_id = unsigned, b"Sum": sum = unsigned, }
    decode_envelope -> Compressed<'a> { b"Algo": algo = unsigned, b"Buf": buf = blob, }
    decode_nack -> Nack { b"SeqNo": seq = unsigned, }
    decode_error_reply -> ErrorReply<'a> { b"Error": text = text, }
    decode_suspect -> Suspect<'a> {
        b"Incarnation": incarnation = unsigned,
        b"Node": node = text,
        b"From": from = text,
    }
    decode_alive -> Alive<'a> {
        b"Incarnation": incarnation = unsigned,
        b"Node": node = text,
        b"Addr": addr = blob,
        b"Port": port = unsigned,
        b"Meta": meta = blob,
        b"Vsn": versions = blob,
        ; b"Relay": features = bits, b"Start": boot_id = unsigned, b"Topics": topics = blob,
    }
    decode_dead -> Dead<'a> {
        b"Incarnation": incarnation = unsigned,
        b"Node": node = text,
        b"From": from = text,
    }
    decode_push_pull_header -> PushPullHeader<'a> {
        b"Nodes": nodes = int,
        b"UserStateLen": user_state_len = int,
        b"Join": join = boolean,
        ; b"Relay": relay = text,
        b"Waiting": is_waiting = boolean,
    }
    decode_node_record -> NodeRecord<'a> {
        b"Name": name = text,
        b"Addr": addr = blob,
        b"Port": port = unsigned,
        b"Meta": meta = blob,
        b"Incarnation": incarnation = unsigned,
        b"State": state = int,
        b"Vsn": versions = blob,
        ; b"Relay": features = bits, b"Start": boot_id = unsigned, b"Topics": topics = blob,
    }
    decode_user_header -> UserHeader<'a> {
        b"UserMsgLen": len = int,
        ; b"Ack": ack = text, b"Map": map = int, b"Rows": rows = int, b"Step": step = text, b"To": to = text,
    }
}
