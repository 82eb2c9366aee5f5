//! The *roll*: a stamped list of the hosts that are running. `ROLL.md` has its rules and its bytes.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::ops::RangeInclusive;

use bytes::{Buf, BufMut};

use crate::base::name::NodeName;

/// A roll names no further hosts or sources. The bound limits what a peer or a file can make a node keep.
pub(crate) const NAMED_MAX: usize = 4096;

/// The bytes of a name that a roll keeps.
const NAME_MAX: usize = 255;

/// Each change adds at least one to the stamp, so this leaves room for any number of them.
pub(crate) const STAMP_MAX: u64 = 1 << 62;

const MAGIC: &[u8] = b"gossip roll\n";
const VERSION: u16 = 1;

/// The owner of one map file: the workers of a host, or any other node with a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RolledHost {
    /// The id of the file.
    pub disk: u64,
    /// The name for messages.
    pub name: NodeName,
    /// The address that its nodes advertise.
    pub ip: IpAddr,
    /// The ports that its nodes may have.
    pub ports: RangeInclusive<u16>,
    /// What the seeds of the other hosts say about it.
    pub listing: Listing,
}

/// Whether the other hosts have a host in their lists of seeds. If they disagree, the greatest value applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Listing {
    /// No host with a list has seen it.
    Unknown,
    /// All of those list it.
    Listed,
    /// One of them doesn't.
    Unlisted,
}

/// The hosts whose files have the latest writes. Without hosts, a roll only replaces older ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Roll {
    /// Microseconds since 1970, or one more than the stamp of the roll that this one has replaced.
    pub stamp: u64,
    /// The boot id of the node that has made it. It decides between equal stamps.
    pub writer: u64,
    /// In the order of their disk ids.
    pub hosts: Vec<RolledHost>,
    /// An operator has accepted that a start does without the absent hosts.
    pub is_waiver: bool,
    /// The members that have ended while they were the only source of some entries.
    pub lost_sources: Vec<NodeName>,
}

/// The content of `NAME.hosts`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredRoll {
    /// The random id of the map file beside it.
    pub disk: u64,
    /// That file has all that the hosts had which this roll doesn't name.
    pub roll: Roll,
}

/// What a machine asks its driver to store.
#[derive(Debug, Clone)]
pub struct RollChange {
    /// The id that the file has as far as the machine knows.
    pub former_disk: u64,
    /// The new id and the new roll.
    pub stored: StoredRoll,
}

impl RolledHost {
    /// Whether a node with this address may be one of the host's.
    pub fn covers(&self, addr: SocketAddr) -> bool {
        self.ip == addr.ip() && self.ports.contains(&addr.port())
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.ip == other.ip
            && self.ports.start() <= other.ports.end()
            && other.ports.start() <= self.ports.end()
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.put_u64(self.disk);
        out.put_u128(match self.ip {
            IpAddr::V4(ip) => ip.to_ipv6_mapped().to_bits(),
            IpAddr::V6(ip) => ip.to_bits(),
        });
        out.put_u16(*self.ports.start());
        out.put_u16(*self.ports.end());
        out.put_u8(self.listing as u8);
        write_name(&self.name, out);
    }

    pub(crate) fn read(bytes: &mut &[u8]) -> Option<Self> {
        let listings = [Listing::Unknown, Listing::Listed, Listing::Unlisted];
        Some(Self {
            disk: bytes.try_get_u64().ok()?,
            ip: Ipv6Addr::from_bits(bytes.try_get_u128().ok()?).to_canonical(),
            ports: bytes.try_get_u16().ok()?..=bytes.try_get_u16().ok()?,
            listing: *listings.get(usize::from(bytes.try_get_u8().ok()?))?,
            name: read_name(bytes)?,
        })
    }
}

impl Roll {
    /// Of two rolls, the one with the greater version is the newer one.
    pub fn version(&self) -> (u64, u64) {
        (self.stamp, self.writer)
    }

    /// The host with this disk id.
    pub fn host(&self, disk: u64) -> Option<&RolledHost> {
        self.hosts.binary_search_by_key(&disk, |host| host.disk).ok().and_then(|index| self.hosts.get(index))
    }

    /// Whether a host has this disk id.
    pub fn names(&self, disk: u64) -> bool {
        self.host(disk).is_some()
    }

    /// Adds a host, or replaces the one with its id. Returns whether that has changed the roll.
    pub(crate) fn put(&mut self, host: RolledHost) -> bool {
        match self.hosts.binary_search_by_key(&host.disk, |known| known.disk) {
            Ok(index) => self.hosts.get_mut(index).is_some_and(|known| {
                let host = RolledHost { listing: host.listing.max(known.listing), ..host };
                std::mem::replace(known, host) != *known
            }),
            Err(_) if self.hosts.len() >= NAMED_MAX => false,
            Err(index) => {
                self.hosts.insert(index, host);
                true
            }
        }
    }

    /// Removes the hosts that are `gone`. Returns whether there were any.
    pub(crate) fn remove(&mut self, mut gone: impl FnMut(&RolledHost) -> bool) -> bool {
        self.hosts.extract_if(.., |host| gone(host)).count() > 0
    }

    /// The absent hosts, or `None` if more than half of the roll are witnesses. `is_witness` is `None` for an
    /// absent host, and false for one whose saves have failed. If `has_all_seeds` of a list, an absent seed host has been
    /// replaced or retired, and doesn't count.
    pub(crate) fn awaited(
        &self,
        is_witness: impl Fn(u64) -> Option<bool>,
        has_all_seeds: bool,
    ) -> Option<Vec<&RolledHost>> {
        let (present, mut absent): (Vec<_>, Vec<_>) =
            self.hosts.iter().partition(|host| is_witness(host.disk).is_some());
        absent.retain(|host| !has_all_seeds || host.listing != Listing::Listed);
        let witnesses = present.iter().filter(|host| is_witness(host.disk) == Some(true)).count();
        (2 * witnesses <= present.len() + absent.len()).then_some(absent)
    }

    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.put_u64(self.stamp);
        out.put_u64(self.writer);
        out.put_u8(self.is_waiver.into());
        out.put_u16(self.hosts.len() as u16);
        self.hosts.iter().for_each(|host| host.write(out));
        out.put_u16(self.lost_sources.len() as u16);
        self.lost_sources.iter().for_each(|name| write_name(name, out));
    }

    pub(crate) fn read(bytes: &mut &[u8]) -> Option<Self> {
        let roll = Self {
            stamp: bytes.try_get_u64().ok().filter(|stamp| *stamp <= STAMP_MAX)?,
            writer: bytes.try_get_u64().ok()?,
            is_waiver: bytes.try_get_u8().ok()? != 0,
            hosts: read_list(bytes, RolledHost::read)?,
            lost_sources: read_list(bytes, read_name)?,
        };
        roll.hosts.is_sorted_by(|one, next| one.disk < next.disk).then_some(roll)
    }
}

impl StoredRoll {
    /// No file of this version is longer.
    pub(crate) const LEN_MAX: u64 = (NAMED_MAX * (2 * NAME_MAX + 64)) as u64;

    /// The bytes of the file.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        out.put_u16(VERSION);
        out.put_u64(self.disk);
        self.roll.write(&mut out);
        out.put_u32(crc32fast::hash(&out));
        out
    }

    /// Reads a whole file. The error continues a sentence that begins with its name.
    pub fn decode(file: &[u8]) -> Result<Self, &'static str> {
        const DAMAGED: &str = "is damaged";
        let (content, checksum) = file.split_last_chunk().ok_or(DAMAGED)?;
        let mut rest = content.strip_prefix(MAGIC).ok_or(DAMAGED)?;
        if rest.try_get_u16().map_err(|_| DAMAGED)? > VERSION {
            return Err("has the format of a later version");
        }
        if crc32fast::hash(content) != u32::from_be_bytes(*checksum) {
            return Err(DAMAGED);
        }
        Ok(Self {
            disk: rest.try_get_u64().map_err(|_| DAMAGED)?,
            roll: Roll::read(&mut rest).ok_or(DAMAGED)?,
        })
    }
}

impl RollChange {
    /// What the file must contain, if it has `present` now. Another worker may have stored a newer roll, or another id.
    pub fn apply(&self, present: Option<&StoredRoll>) -> StoredRoll {
        let Some(present) = present else { return self.stored.clone() };
        let is_newer = self.stored.roll.version() > present.roll.version();
        StoredRoll {
            disk: if present.disk == self.former_disk { self.stored.disk } else { present.disk },
            roll: if is_newer { &self.stored.roll } else { &present.roll }.clone(),
        }
    }
}

/// `name`, as far as a roll keeps it.
pub(crate) fn shortened(name: &[u8]) -> NodeName {
    name.get(..NAME_MAX).unwrap_or(name).into()
}

pub(crate) fn write_name(name: &NodeName, out: &mut Vec<u8>) {
    let name = shortened(name.as_bytes());
    out.put_u8(name.as_bytes().len() as u8);
    out.put_slice(name.as_bytes());
}

pub(crate) fn read_name(bytes: &mut &[u8]) -> Option<NodeName> {
    let len = bytes.try_get_u8().ok()?;
    bytes.split_off(..usize::from(len)).map(NodeName::from)
}

fn read_list<T>(bytes: &mut &[u8], read: fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    let count = bytes.try_get_u16().ok().filter(|count| usize::from(*count) <= NAMED_MAX)?;
    (0..count).map(|_| read(bytes)).collect()
}
