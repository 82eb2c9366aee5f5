//! A dial reaches its listener, even if the caller's runtime stalls for longer than the receiver's `sniff_timeout`.

use std::pin::pin;
use std::thread::sleep;
use std::time::Duration;

use futures_util::FutureExt;
use gossip_core::dial_async;

use crate::support::{Host, accept};

#[test]
fn a_stalled_dial_reaches_its_listener() {
    let host = Host::start_with(|config| config.sniff_timeout = Duration::from_millis(1200));
    let service = host.listen(0x0102);
    let to = host.addr().to_string();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let _inside = runtime.enter();
    let mut dial = pin!(dial_async(&to, Some(0x0102), Duration::from_secs(60)));
    assert!((&mut dial).now_or_never().is_none());

    sleep(Duration::from_secs(2));
    let client = runtime.block_on(dial).unwrap();

    assert_eq!(accept(&service).peer_addr().unwrap(), client.local_addr().unwrap());
}
