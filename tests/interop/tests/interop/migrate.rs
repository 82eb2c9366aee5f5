//! A pool with Go members migrates to another key. They are reported before anything changes, and are then migrated by
//! hand, step by step, while all members communicate.

use std::time::Duration;

use gossip_core::{Error, Migration, MigrationOptions, PoolConfig, Step, Trouble};
use gossip_interop::{Release, RustNode, bare, eventually, key, keyring, meet, memberlist_or_skip};

const OLD: &[u8] = &[16; 16];
const NEW: &[u8] = &[32; 32];
const PATIENCE: Duration = Duration::from_secs(60);

#[test]
fn a_member_of_memberlist_is_named_and_served_by_hand() {
    for release in Release::tested() {
        let Some(program) = memberlist_or_skip(release) else { return };
        let config = PoolConfig { keyring: keyring(&[OLD]), ..bare() };
        let (rust, other) = (RustNode::start("ours", config.clone()), RustNode::start("other", config));
        let go = program.peer("go").key(OLD).start();
        meet(&go, &rust);
        other.pool().join(&[rust.addr().to_string()], PATIENCE).unwrap();
        eventually("all know all", || [&rust, &other].iter().all(|node| node.pool().num_members() == 3));

        let error = rust.pool().rotate_key(key(NEW), PATIENCE).unwrap_err();

        let Error::Migration(report) = error else { panic!("{error}") };
        assert_eq!(report.reached, None);
        let [missing] = &report.missing[..] else { panic!("{report}") };
        assert!(missing.member == *"go" && missing.trouble == Trouble::Manual, "{report}");
        assert_eq!(other.pool().keys().unwrap(), [key(OLD)], "nothing has changed");
        // A broadcast of Go's is sent four times, which may all be to the third member.
        rust.send_reliable("go", "still under the old key");
        go.wait_message("still under the old key");
        go.send("ours", "here, too");
        rust.wait_message("here, too");

        for step in Step::ALL {
            let options = MigrationOptions { until: step, by_hand: true, ..MigrationOptions::default() };
            let report = rust.pool().migrate(Migration::Key(key(NEW)), options, PATIENCE, |_| {}).unwrap();
            assert!(report.members.len() == 2 && report.by_hand[0] == *"go", "{report}");
            match step {
                Step::Accept => go.add_key(NEW),
                Step::Speak => go.use_key(NEW),
                Step::Require => go.remove_key(OLD),
            }
        }

        rust.send_reliable("go", "under the new key");
        go.wait_message("under the new key");
        go.send_reliable("ours", "and back");
        rust.wait_message("and back");
        assert_eq!(other.pool().keys().unwrap(), [key(NEW)]);
        assert_eq!((rust.all_refused(), other.all_refused()), (vec![], vec![]), "by {}", go.version());
    }
}
