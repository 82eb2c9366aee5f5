//! What the libraries of other members report: their metrics, and their lost members.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::pool::api::report_format::{decode_lost, decode_metrics};
use crate::pool::api::request::RequestToAll;
use crate::pool::machine::{AwaitedHost, Machine};
use crate::runtime::clock::Clock;
use crate::runtime::driver::input::Command;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool};
use crate::runtime::metrics::host;
use crate::swim::node::Member;

interruptible!(
    /// The [metrics](Self::metrics) of this pool from all workers on this host, each with its port as the label
    /// `worker`. Serve this text if several workers share one HTTP port.
    ///
    /// The workers' libraries answer, even before they are ready. A worker is left out if it doesn't answer within
    /// `timeout`, for which a second is enough. The call fails only after an
    /// interrupt, or if the pool isn't running.
    pub async fn host_metrics(&self, timeout: Duration) -> Result<String, Error> {
        let (sender, own) = oneshot::channel();
        let stats = self.0.request(Command::Stats).await?;
        host::render_aside(&self.0, stats, Box::new(|text| _ = sender.send(text)));
        let replies = self.reports(Machine::request_for_metrics, timeout).await?;
        let mut texts = vec![own.await.map_err(|_| self.0.closed())?];
        texts.extend(replies.iter().filter_map(|reply| decode_metrics(reply)));
        Ok(host::merge(&texts))
    }

    /// For commands: asks some members for their lost members, which may have died before this node started.
    /// [`absent`](Self::absent) and [`forget`](Self::forget) then know them too. Returns each report of a member,
    /// with whether its crash is proved.
    #[doc(hidden)]
    pub async fn ask_for_lost_members(&self, timeout: Duration) -> Result<Vec<(Member, bool)>, Error> {
        let replies = self.reports(Machine::request_for_lost_members, timeout).await?;
        let members: Vec<_> = replies.iter().flat_map(|reply| decode_lost(reply)).collect();
        let note = move |machine: &mut Machine, _| {
            machine.set_reported_lost(members.iter().map(|(member, _)| member.clone()).collect());
            Ok(members)
        };
        self.0.with_machine(note).await
    }
);

brief!(
    /// For commands: the missing hosts, and the lost members.
    #[doc(hidden)]
    pub async fn absent(&self) -> Result<(Vec<IpAddr>, Vec<Member>), Error> {
        self.0.with_machine(|machine, _| Ok((machine.missing_hosts(), machine.lost_members()))).await
    }

    /// For commands: the seed hosts on which a node runs that doesn't accept this one. They count as missing too.
    #[doc(hidden)]
    pub async fn refusing_hosts(&self) -> Result<Vec<IpAddr>, Error> {
        self.0.with_machine(|machine, _| Ok(machine.refusing_hosts())).await
    }
);

brief!(
    /// For commands: the absent hosts for which this node's start waits, if it waits for any hosts.
    #[doc(hidden)]
    pub async fn awaited_hosts(&self) -> Result<Option<Vec<AwaitedHost>>, Error> {
        self.0.with_machine(|machine, _| Ok(machine.awaited_hosts())).await
    }

    /// For commands: lets all nodes that wait for absent hosts start without them.
    #[doc(hidden)]
    pub async fn accept_loss(&self) -> Result<(), Error> {
        self.0.with_machine(|machine, now| machine.accept_loss(now, Clock::wall())).await
    }

    /// For commands: whether the result of `forget` or `accept_loss` has yet to reach a member, or the disk.
    #[doc(hidden)]
    pub async fn is_spreading_roll(&self) -> Result<bool, Error> {
        self.0.with_machine(|machine, _| Ok(machine.is_spreading_roll())).await
    }
);

impl AsyncPool {
    /// The replies that arrive in time.
    async fn reports(
        &self,
        request: fn(&Machine) -> RequestToAll,
        timeout: Duration,
    ) -> Result<Vec<Bytes>, Error> {
        let request = self.0.with_machine(move |machine, _| Ok(request(machine))).await?;
        Ok(self.run_to_all(request, timeout).await?.into_iter().filter_map(|end| end.result.ok()).collect())
    }
}
