//! Temporary IPv6 addresses, in a network namespace.

use std::env;
use std::net::IpAddr;
use std::process::Command;

use gossip_core::internal::net::address::source::{source_towards, stable};
use gossip_testing::eventually;

const SETUP: &str = r#"
ip link add near type veth peer name far
echo 2 > /proc/sys/net/ipv6/conf/near/use_tempaddr
echo 0 > /proc/sys/net/ipv6/conf/near/accept_dad
ip link set near up; ip link set far up
ip addr add fd00::5/64 dev near mngtmpaddr nodad
GOSSIP_IN_NAMESPACE=1 exec "$0" --ignored a_temporary_address_is_replaced
"#;

#[test]
#[ignore = "needs root"]
fn a_temporary_address_is_replaced_by_the_stable_one() {
    if env::var_os("GOSSIP_IN_NAMESPACE").is_some() {
        let fixed: IpAddr = "fd00::5".parse().unwrap();
        let source = || source_towards("[fd00::99]:1".parse().unwrap()).filter(|ip| *ip != fixed);
        eventually("the temporary address is in use", || {
            source().is_some_and(|ip| ip.to_string().starts_with("fd00:"))
        });

        eventually("the stable address replaces it", || source().map(stable) == Some(fixed));
        assert_eq!(stable(fixed), fixed);
    } else if Command::new("unshare")
        .args(["-n", "ip", "link"])
        .output()
        .is_ok_and(|run| run.status.success())
    {
        let run = Command::new("unshare")
            .args(["-n", "sh", "-ec", SETUP])
            .arg(env::current_exe().unwrap())
            .output()
            .unwrap();
        assert!(String::from_utf8_lossy(&run.stdout).contains(" 1 passed"), "{run:?}");
    } else {
        gossip_testing::skip("root and iproute2");
    }
}
