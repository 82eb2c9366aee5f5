//! Datagrams for the application's tasks.

use std::net::SocketAddr;

use crate::net::error::NetError;
use crate::net::forward::forward;
use crate::net::inbound::Datagram;
use crate::net::udp::packets::Packets;
use crate::net::wait::queue::QueueStats;

/// [`Packets`] for tasks of any executor: create it with [`Packets::to_async`]. Clones are the same receiver.
#[derive(Debug, Clone)]
pub struct AsyncPackets(Packets);

impl Packets {
    /// The same receiver for async programs.
    pub fn to_async(&self) -> AsyncPackets {
        AsyncPackets(self.clone())
    }
}

impl AsyncPackets {
    /// The next datagram, like [`Packets::recv`]; [`NetError::Closed`] once the receiver is closed. It is
    /// cancel-safe.
    pub async fn recv(&self) -> Result<Datagram, NetError> {
        self.0.next().await.map_err(|_| NetError::Closed)
    }

    /// The same receiver with blocking functions.
    pub fn as_blocking(&self) -> &Packets {
        &self.0
    }

    forward! { Self::as_blocking => Packets;
        fn send_to(&self, datagram: &[u8], to: SocketAddr) -> Result<(), NetError>;
        fn local_addr(&self) -> SocketAddr;
        fn local_addrs(&self) -> &[SocketAddr];
        fn close(&self);
        fn stats(&self) -> QueueStats;
    }
}
