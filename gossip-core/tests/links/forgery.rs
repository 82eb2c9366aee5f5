//! Records the connections of a run, and tampers with their frames.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use gossip_core::Time;
use gossip_core::sim::fabric::StreamWrite;

use crate::plan::Host;

/// What happens to the next frame from one host to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forgery {
    /// It is sent twice.
    Repeat,
    /// It is replaced by a frame of the opposite direction, if possible from the same position.
    Reflect,
    /// It is replaced by a frame of another connection, if possible from the same position.
    Splice,
    /// It is sent after the next one.
    Swap,
    Omit,
    /// Its last byte is missing.
    Truncate,
    /// A bit in its middle is flipped.
    Flip,
}

impl Forgery {
    pub const ALL: [Self; 7] =
        [Self::Repeat, Self::Reflect, Self::Splice, Self::Swap, Self::Omit, Self::Truncate, Self::Flip];
}

#[derive(Debug, Default)]
pub struct Forger {
    /// By source address.
    pub connections: BTreeMap<SocketAddr, Recording>,
    /// By writer and reader.
    pub planned: BTreeMap<(Host, Host), Forgery>,
    pub forged: Vec<Forged>,
}

#[derive(Debug)]
pub struct Recording {
    pub caller: Host,
    pub receiver: Host,
    pub hello: Bytes,
    /// When the hello was written.
    pub opened: Time,
    /// The frames of the receiver, and of the caller.
    frames: [Vec<Bytes>; 2],
    /// For each of them, a frame that follows the next one.
    held: [Bytes; 2],
}

#[derive(Debug, Clone, Copy)]
pub struct Forged {
    pub at: Time,
    pub source: SocketAddr,
    pub is_from_caller: bool,
    pub forgery: Forgery,
}

impl Recording {
    /// Everything that the caller has written, if the connection belongs to a link.
    pub fn calls(&self) -> Option<Vec<Bytes>> {
        let [_, frames] = &self.frames;
        (!frames.is_empty()).then(|| [std::slice::from_ref(&self.hello), frames].concat())
    }

    pub fn has_frames(&self) -> bool {
        self.frames.iter().any(|frames| !frames.is_empty())
    }
}

impl Forger {
    /// Returns the bytes that are sent instead.
    pub fn intercept(&mut self, write: StreamWrite) -> Bytes {
        let (from, to, side) = (write.from.index(), write.to.index(), usize::from(write.is_outbound));
        let recording = self.connections.entry(write.source).or_insert_with(|| Recording {
            caller: from,
            receiver: to,
            hello: write.bytes.clone(),
            opened: write.at,
            frames: Default::default(),
            held: Default::default(),
        });
        if !write.is_frame {
            return write.bytes;
        }
        let position = recording.frames[side].len();
        recording.frames[side].push(write.bytes.clone());
        let held = std::mem::take(&mut recording.held[side]);
        if !held.is_empty() {
            return [write.bytes, held].concat().into();
        }
        let Some(&forgery) = self.planned.get(&(from, to)) else { return write.bytes };
        let Some(bytes) = self.forge(forgery, &write, position) else { return write.bytes };
        self.planned.remove(&(from, to));
        self.forged.push(Forged {
            at: write.at,
            source: write.source,
            is_from_caller: write.is_outbound,
            forgery,
        });
        bytes
    }

    /// `None` if no suitable frame has been recorded yet.
    fn forge(&mut self, forgery: Forgery, write: &StreamWrite, position: usize) -> Option<Bytes> {
        let (frame, side) = (&write.bytes, usize::from(write.is_outbound));
        let nearest = |frames: &[Bytes]| frames.get(position).or_else(|| frames.last()).cloned();
        Some(match forgery {
            Forgery::Repeat => frame.repeat(2).into(),
            Forgery::Reflect => nearest(&self.connections[&write.source].frames[1 - side])?,
            Forgery::Splice => {
                let others = self.connections.iter().filter(|(source, _)| **source != write.source);
                nearest(others.map(|(_, other)| &other.frames[side]).max_by_key(|frames| frames.len())?)?
            }
            Forgery::Swap => {
                self.connections.get_mut(&write.source)?.held[side] = frame.clone();
                Bytes::new()
            }
            Forgery::Omit => Bytes::new(),
            Forgery::Truncate => frame.slice(..frame.len() - 1),
            Forgery::Flip => {
                let mut bytes = frame.to_vec();
                bytes[frame.len() / 2] ^= 1;
                bytes.into()
            }
        })
    }
}
