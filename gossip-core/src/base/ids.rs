//! Ids. A machine never reuses one, so that a late message cannot affect a later exchange or command.

use std::fmt;

/// The number of a pool on its node. Its datagrams and connections begin with [`prefix`](Self::prefix).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PoolId(pub u8);

impl PoolId {
    /// The first byte of a prefix.
    pub const MAGIC: u8 = 0xFE;

    /// `FE id`.
    pub const fn prefix(self) -> [u8; 2] {
        [Self::MAGIC, self.0]
    }
}

impl fmt::Display for PoolId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The id of a listener: the first two bytes of its connections, big-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ListenerId(u16);

impl ListenerId {
    /// `None` in `0xFE00..=0xFEFF`, which belong to pools.
    pub const fn new(id: u16) -> Option<Self> {
        if id >> 8 == PoolId::MAGIC as u16 { None } else { Some(Self(id)) }
    }

    /// The number itself.
    pub const fn get(self) -> u16 {
        self.0
    }

    /// The two bytes a dialer sends first.
    pub const fn prefix(self) -> [u8; 2] {
        self.0.to_be_bytes()
    }
}

impl fmt::Display for ListenerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#06x}", self.0)
    }
}

/// One TCP connection of a pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExchangeId(pub u64);

/// One question to the application.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AskId(pub u64);

/// One command of the application that completes later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskId(pub u64);

/// The number of a broadcast that waits for room.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BroadcastId(pub u64);
