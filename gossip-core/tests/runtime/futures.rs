//! The async functions, on the program's own executors.

use std::future::Future;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use futures_util::StreamExt;
use gossip_core::{
    Asks, AsyncGossip, AsyncPool, CommandError, Delivery, Error, Events, Gossip, Key, NetError, Notice,
    PoolId, dial, dial_async,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::support::{PATIENCE, eventually, loopback, on_message, post, quick, started};

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// The smallest executor there is: one thread, one future.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut future = pin!(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(done) => return done,
            Poll::Pending => thread::park(),
        }
    }
}

/// Uses the functions that wait.
async fn meet(pool: AsyncPool, seed: SocketAddr) -> Result<(), Error> {
    let joined = pool.join(&["localhost.".to_owned() + ":1", seed.to_string()], PATIENCE).await?;
    assert_eq!(joined.reached, [seed]);
    assert_eq!(pool.look_up(&seed.to_string(), PATIENCE).await?.0.addr, seed);
    assert!(pool.ping(seed, PATIENCE).await? < PATIENCE);
    assert_eq!(pool.send_reliable(seed, b"one", PATIENCE).await?, Delivery::Acknowledged);
    pool.broadcast(b"two", PATIENCE).await?;
    pool.update_node(b"role=web", PATIENCE).await?;
    assert_eq!(pool.explain("a").await?.member.meta(), b"role=web");
    let unknown = pool.explain("unknown").await.unwrap_err();
    assert!(matches!(unknown, Error::Command(CommandError::UnknownMember(_))), "{unknown}");
    assert!(pool.doctor("b", PATIENCE).await?.is_healthy());
    pool.leave(PATIENCE).await
}

fn pair() -> ((Gossip, AsyncPool), (Gossip, SocketAddr)) {
    let ((one, pool, _), (other, _, _)) = (started("a"), started("b"));
    let seed = other.local_addr();
    ((one, pool.to_async()), (other, seed))
}

#[test]
fn every_function_that_waits_works_without_a_runtime() {
    let ((_node, pool), (_other, seed)) = pair();

    block_on(meet(pool, seed)).unwrap();
}

#[test]
fn the_futures_run_as_tasks_of_another_runtime() {
    let ((_node, pool), (_other, seed)) = pair();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();

    runtime.block_on(runtime.spawn(meet(pool, seed))).unwrap().unwrap();
}

#[tokio::test]
async fn one_async_handle_is_enough_from_start_to_shutdown() {
    let service = async {
        let node = AsyncGossip::new(loopback("a"))?;
        let (pool, listener) = (node.register_pool(quick(1), None)?, node.listen(7)?);
        pool.set_local_state(b"state").await?;
        node.start()?;
        let client = pool.dial("a", Some(7), PATIENCE).await?;
        assert_eq!(listener.accept().await?.1, client.local_addr().unwrap());
        let key = Key::new(&[1; 16]).unwrap();
        pool.add_key(key.clone()).await?;
        assert_eq!(pool.keys().await?, [key]);
        assert!(node.metrics().await.contains("memberlist_node_instances"));
        node.leave(PATIENCE).await?;
        pool.shutdown(PATIENCE).await?;
        assert!(node.pools().is_empty() && matches!(pool.stats().await, Err(Error::Closed)));
        node.shutdown(PATIENCE).await
    };

    tokio::spawn(service).await.unwrap().unwrap();
}

#[test]
fn a_shutdown_waits_for_a_callback_without_blocking_and_is_refused_inside_it() {
    let node = AsyncGossip::new(loopback("a")).unwrap();
    let ((report, inside), (release, held)) =
        (crossbeam_channel::bounded(1), crossbeam_channel::bounded::<()>(0));
    let own = node.clone();
    let delegate = on_message(move |_| {
        report.send(block_on(own.shutdown(PATIENCE))).unwrap();
        let _ = held.recv();
    });
    let pool = node.register_pool(quick(1), Some(delegate)).unwrap().to_blocking();
    node.start().unwrap();
    post(&pool, &pool.local_node().unwrap(), b"hold");
    assert!(matches!(inside.recv_timeout(PATIENCE).unwrap(), Err(Error::Deadlock)));

    let (ended, ()) = block_on(futures_util::future::join(node.shutdown(PATIENCE), async { drop(release) }));

    ended.unwrap();
}

#[test]
fn a_stream_of_events_yields_although_it_is_never_empty() {
    let events = Events::new(1000);
    let delegate = events.delegate(0, Asks::default());
    (0..1000).for_each(|_| delegate.tell(PoolId(1), Notice::Isolated));
    events.close();

    let mut counting = pin!(events.stream().count());

    assert!(counting.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    assert_eq!(block_on(counting), 1000);
}

#[test]
fn a_future_that_is_dropped_ends_its_command() {
    let (_node, pool, _) = started("a");
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let seeds = [silent.local_addr().unwrap().to_string()];
    let commands = || pool.stats().unwrap().machine.commands_open;
    let waits = pool.to_async();
    {
        let mut joining = pin!(waits.join(&seeds, Duration::from_secs(3600)));
        let mut cx = Context::from_waker(Waker::noop());
        eventually("the join begins", || joining.as_mut().poll(&mut cx).is_pending() && commands() == 1);
    }

    eventually("the join has ended", || commands() == 0);
}

#[tokio::test]
async fn connections_are_awaited_dialed_and_used_in_tasks() {
    let (node, _, _) = started("a");
    let (listener, addr) = (node.listen(0x0101).unwrap().to_async(), node.local_addr().to_string());
    let serves = tokio::spawn({
        let listener = listener.clone();
        async move {
            let (mut stream, peer) = listener.accept().await?;
            let mut bytes = [0; 5];
            stream.read_exact(&mut bytes).await.unwrap();
            stream.write_all(&bytes).await.unwrap();
            Ok::<_, Error>(peer)
        }
    });

    let mut client = dial_async(&addr, Some(0x0101), PATIENCE).await.unwrap();
    client.write_all(b"hello").await.unwrap();
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).await.unwrap();

    assert_eq!(answer, b"hello");
    assert_eq!(serves.await.unwrap().unwrap(), client.local_addr().unwrap());
}

#[tokio::test]
async fn a_listener_is_a_stream_that_ends_when_it_is_closed() {
    let (node, _, _) = started("a");
    let mut listener = node.listen(0x0101).unwrap().to_async();
    let _clients = [(); 3].map(|()| dial(&node.local_addr().to_string(), Some(0x0101), PATIENCE).unwrap());

    for _ in 0..3 {
        listener.next().await.unwrap().unwrap();
    }
    let closes = listener.clone();
    let (end, ()) = futures_util::future::join(listener.next(), async { closes.close() }).await;

    assert!(end.is_none());
    assert!(matches!(listener.accept().await, Err(NetError::Closed)));
}

#[tokio::test]
async fn a_task_that_gives_up_leaves_the_connection_to_others() {
    let (node, _, _) = started("a");
    let listener = node.listen(0x0101).unwrap().to_async();

    let gives_up = tokio::time::timeout(Duration::from_millis(1), listener.accept()).await;
    let _client = dial_async(&node.local_addr().to_string(), Some(0x0101), PATIENCE).await.unwrap();

    assert!(gives_up.is_err());
    listener.accept().await.unwrap();
}

#[tokio::test]
async fn a_closed_port_and_an_invalid_id_are_errors() {
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();

    let refused = dial_async(&closed, None, PATIENCE).await.unwrap_err();
    assert!(refused.to_string().starts_with(&format!("connect to {closed}: ")), "{refused}");
    for (to, id) in [("127.0.0.1", None), (&*closed, Some(0xFE01))] {
        assert_eq!(
            dial_async(to, id, PATIENCE).await.unwrap_err().to_string(),
            dial(to, id, PATIENCE).unwrap_err().to_string()
        );
    }
}

#[test]
fn another_executor_gets_sockets_of_the_standard_library() {
    let (node, _, _) = started("a");
    let (listener, packets) = (node.listen(0x0101).unwrap().to_async(), node.packets().unwrap().to_async());
    let mut client = dial(&node.local_addr().to_string(), Some(0x0101), PATIENCE).unwrap();
    client.write_all(b"hello").unwrap();

    assert!(matches!(block_on(listener.accept()), Err(NetError::Register(_))));
    let (mut stream, _) = block_on(listener.accept_std()).unwrap();
    stream.set_nonblocking(false).unwrap();
    let mut bytes = [0; 5];
    stream.read_exact(&mut bytes).unwrap();
    assert_eq!(&bytes, b"hello");

    packets.send_to(b"ping", node.local_addr()).unwrap();
    assert_eq!(&block_on(packets.recv()).unwrap().bytes[..], b"ping");
    packets.close();
    assert!(matches!(block_on(packets.recv()), Err(NetError::Closed)));
}
