//! Go members accept the report of a crash, and are not disturbed by watches.

use std::net::UdpSocket;

use gossip_core::internal::wire::encode::encode_crashed;
use gossip_core::internal::wire::message::Dead;
use gossip_interop::{DEADLINE, Event, Release, RustNode, bare, eventually, know, meet, memberlist_or_skip};

#[test]
fn a_go_member_accepts_the_report_of_a_crash() {
    for release in [Release::V0_1, Release::V0_7] {
        let Some(program) = memberlist_or_skip(release) else { return };
        let go = program.peer("go").start();
        let (witness, victim) = (RustNode::start("witness", bare()), RustNode::start("victim", bare()));
        meet(&witness, &go);
        meet(&victim, &go);
        know(&witness, &victim);
        let watches = || witness.pool().stats().unwrap().machine.watches;
        eventually("the two watch each other, and not the Go member", || watches() == 2);

        // The victim keeps responding, so the Go member can't find out by itself.
        let incarnation = witness.member("victim").incarnation + 100;
        let dead = Dead { incarnation, node: b"victim".into(), from: b"witness".into() };
        let mut report = Vec::new();
        encode_crashed(&dead, 7, &mut report);
        UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&report, go.addr()).unwrap();

        // The victim refutes the report, so the Go member may list it again a moment later.
        go.expect(DEADLINE, |event| matches!(event, Event::Leave(member) if member.name == "victim"));
    }
}
