//! The request and the response with which two nodes exchange their rolls. `ROLL.md` has the bytes.

use bytes::{Buf, BufMut};

use crate::base::name::NodeName;
use crate::pool::api::roll::{Roll, RolledHost, read_name, write_name};

#[derive(Debug, Default)]
pub(crate) struct RollMessage {
    /// The sender is ready, and has met the conditions of the roll.
    pub(super) is_current: bool,
    /// The sender has restored entries from its file, has loaded the map, and knows of no lost source.
    pub(super) has_whole_file: bool,
    /// In a request: the sender has met the conditions of a roll that doesn't name it, and asks to be added.
    pub(super) enlists: bool,
    /// In a request: the sender was the last node of its host, and has left.
    pub(super) signs_off: bool,
    /// In a request: the sender will pass the result on to all hosts.
    pub(super) tells_all: bool,
    /// In a request: an operator has just ended all waits.
    pub(super) waives: bool,
    /// In a response: the roll is on the sender's disk.
    pub(super) is_stored: bool,
    /// The sender's saves were failing when its host stopped, so its file may lack writes.
    pub(super) is_outdated: bool,
    /// A member or a host whose entries no node is to wait for any longer. Otherwise it is empty.
    pub(super) forgotten: NodeName,
    /// The sender's host and [folder](super::RollFile::folder), unless it is a command or has no file.
    pub(super) host: Option<(RolledHost, u64)>,
    pub(super) roll: Roll,
}

impl RollMessage {
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        let flags = [
            self.is_current,
            self.has_whole_file,
            self.enlists,
            self.signs_off,
            self.tells_all,
            self.waives,
            self.is_stored,
            self.host.is_some(),
            self.is_outdated,
        ];
        out.put_u16(flags.iter().rev().fold(0, |bits, flag| bits << 1 | u16::from(*flag)));
        write_name(&self.forgotten, out);
        if let Some((host, folder)) = &self.host {
            host.write(out);
            out.put_u64(*folder);
        }
        self.roll.write(out);
    }

    /// Later versions may append further fields.
    pub(crate) fn read(mut bytes: &[u8]) -> Option<Box<Self>> {
        let bits = bytes.try_get_u16().ok()?;
        let [
            is_current,
            has_whole_file,
            enlists,
            signs_off,
            tells_all,
            waives,
            is_stored,
            has_host,
            is_outdated,
        ] = std::array::from_fn(|bit| bits >> bit & 1 == 1);
        let forgotten = read_name(&mut bytes)?;
        let host =
            if has_host { Some((RolledHost::read(&mut bytes)?, bytes.try_get_u64().ok()?)) } else { None };
        let roll = Roll::read(&mut bytes)?;
        Some(Box::new(Self {
            is_current,
            has_whole_file,
            enlists,
            signs_off,
            tells_all,
            waives,
            is_stored,
            is_outdated,
            forgotten,
            host,
            roll,
        }))
    }
}
