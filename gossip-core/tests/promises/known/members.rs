//! Known failures of membership.

use gossip_core::State;
use gossip_core::sim::HostId;

use super::KnownFailure;
use crate::process::Pid;
use crate::run::{Run, TIMEOUT};
use crate::scenarios;
use crate::table::Promise;

pub const FAILURES: &[KnownFailure] = &[
    KnownFailure {
        // On the wire it is a leave message, and a member can't tell it from that of an earlier leave.
        cause: "a member ignores `forget` from a node that knows only an older incarnation",
        scenario: scenarios::members::a_member_forgets_an_outdated_incarnation,
        promises: &[Promise::ForgetEndsAttempts],
        explains: |run, concerned| {
            let [member, forgotten, caller] = [0, 1, 2].map(|place| &run.processes[concerned[place]]);
            member.host != caller.host && member.lost.contains(&forgotten.host) && forgotten.deaths.len() > 1
        },
    },
    KnownFailure {
        cause: "a member watches a silent member instead of one that is killed together with its other watchers",
        scenario: scenarios::members::most_members_are_killed_just_after_two_have_joined,
        promises: &[Promise::KillIsKnownAtOnce],
        explains: |run, concerned| {
            let [member, killed] = [concerned[0], concerned[1]];
            let is_watched = |&other: &Pid| {
                run.lists_ended(killed, other)
                    || run.processes[member].lists(&run.processes[other]) && is_silent(run, member, other)
            };
            (0..run.processes.len()).filter(|&other| other != killed).filter(is_watched).count() >= 4
        },
    },
    KnownFailure {
        cause: "a node that leaves before its seed has responded stays listed, and delays the leaves of others",
        scenario: scenarios::leaves::a_node_leaves_before_its_seed_has_responded,
        promises: &[Promise::LeaveIsQuick],
        explains: |run, concerned| {
            let leaver = &run.processes[concerned[0]];
            let latest = run.hosts.iter().filter_map(|host| host.process);
            latest.map(|pid| &run.processes[pid]).any(|other| {
                let is_listed = leaver.lists(other) || leaver.lost.contains(&other.host);
                other.has_left_well && other.first_met.is_none() && is_listed
            })
        },
    },
    KnownFailure {
        cause: "a join tries a seed late if eight silent ones come before it",
        scenario: scenarios::members::two_nodes_move_while_most_seeds_are_cut_off,
        promises: &[Promise::AllListANewMember, Promise::RestartIsNoticed, Promise::MoveIsNoticed],
        explains: |run, concerned| {
            let [joiner, seed] = [concerned[1], concerned[2]];
            let addresses = run.seed_addresses();
            let others = addresses.iter().filter(|&&addr| addr != run.processes[seed].addr);
            let latest =
                others.filter_map(|&addr| run.processes.iter().rposition(|other| other.addr == addr));
            latest.filter(|&other| is_silent(run, joiner, other)).count() >= 8
        },
    },
    KnownFailure {
        // An ack over TCP doesn't help, because a node that has left responds too.
        cause: "without UDP, a restarted node can't refute the leave of its predecessor in time",
        scenario: scenarios::leaves::the_only_seed_leaves_and_restarts_without_udp,
        promises: &[Promise::HealthyMembersStay],
        explains: |run, concerned| {
            let hosts = run.hosts_of(concerned);
            run.network.lacks_datagrams(&hosts, run.now())
                && run.world.state(hosts[0], hosts[1]) == Some(State::Left)
                && run.predecessor(concerned[1]).is_some_and(|old| run.processes[old].left.is_some())
        },
    },
    KnownFailure {
        // The member's program can't tell that the events restarted and left were about the previous process.
        cause: "a node isn't notified of its death if the member had only learnt of its previous restart",
        scenario: scenarios::members::a_member_learns_of_a_restart_after_the_next_one,
        promises: &[Promise::DeclaredDeadIsNotified],
        explains: |run, concerned| {
            let started = run.processes[concerned[0]].started;
            run.predecessor(concerned[0]).and_then(|old| run.predecessor(old)).is_some()
                && run.processes[concerned[1]].restarts_notified.get(&concerned[0]) == Some(&1)
                && run.processes[concerned[0]].learnt_of_death.is_none()
                && run.network.is_cut_throughout(&run.hosts_of(concerned), started, started)
        },
    },
    KnownFailure {
        // The node doesn't look for a member that has left, but its program has only been notified of the death.
        cause: "the last member is declared dead while the report of its leave is checked",
        scenario: scenarios::leaves::the_last_member_leaves_during_an_outage,
        promises: &[Promise::IsolatedWhenAlone],
        explains: |run, concerned| {
            let process = &run.processes[concerned[0]];
            let has_left = |&host: &HostId| run.world.state(process.host, host) == Some(State::Left);
            !process.is_isolated && !process.lost.is_empty() && process.lost.iter().all(has_left)
        },
    },
    KnownFailure {
        cause: "a suspicion waits for confirmations from new members that never list the suspect",
        scenario: scenarios::members::two_nodes_join_just_before_a_suspicion,
        promises: &[Promise::OneFailureIsFound],
        explains: |run, concerned| {
            let failed = &run.processes[concerned[1]];
            let (new, old): (Vec<_>, Vec<_>) =
                run.staying().into_iter().partition(|&pid| Some(run.processes[pid].started) > failed.ended);
            // Two members have to confirm the suspicion of a third.
            old.len() < 3 && !new.is_empty()
        },
    },
    KnownFailure {
        // A node doesn't wait for the acknowledgement of one that has left, although that one may still wait for it.
        cause: "a node that has announced its leave misses the leave of its last member, and waits for it",
        scenario: scenarios::leaves::all_leave_while_packets_are_lost,
        promises: &[Promise::LeaveIsQuick],
        explains: |run, concerned| {
            let leaver = &run.processes[concerned[0]];
            run.processes.iter().any(|other| {
                let has_lost_packet =
                    |left| !run.network.delay_by_losses(&[leaver.host, other.host], left).is_zero();
                let is_listed = leaver.lists(other) || leaver.lost.contains(&other.host);
                other.has_left_well
                    && other.left >= leaver.left
                    && other.left.is_some_and(has_lost_packet)
                    && is_listed
            })
        },
    },
    KnownFailure {
        cause: "a join doesn't list a healthy member that its seed suspects",
        scenario: scenarios::members::a_node_joins_while_its_seed_suspects_a_healthy_member,
        promises: &[Promise::JoinBringsMembers],
        // Only a cut between the member and a third one makes it a suspect.
        explains: |run, concerned| {
            run.staying().iter().any(|&other| run.is_cut(&[concerned[1], other], run.now()))
        },
    },
    KnownFailure {
        cause: "a leave waits a further second for a node that joins meanwhile and goes silent",
        scenario: scenarios::leaves::a_node_joins_during_a_leave_and_is_suspended,
        promises: &[Promise::LeaveIsQuick],
        explains: |run, concerned| {
            let leaver = &run.processes[concerned[0]];
            run.processes.iter().enumerate().any(|(pid, other)| {
                Some(other.started) >= leaver.left && leaver.lists(other) && is_silent(run, concerned[0], pid)
            })
        },
    },
    KnownFailure {
        // The member is pinged only for `probe_timeout`, because the reporter has waited for its refutation already.
        cause: "a short cut makes a member accept a death that another has declared behind a long one",
        scenario: scenarios::members::a_cut_begins_when_a_death_is_reported,
        promises: &[Promise::HealthyMembersStay],
        explains: |run, concerned| {
            let host = run.processes[concerned[1]].host;
            let is_reporter = |&pid: &Pid| {
                let cut =
                    run.network.length_of_cuts(&run.hosts_of(&[pid, concerned[1]]), run.now(), run.now());
                run.processes[pid].lost.contains(&host) && cut >= run.limits.address_check
            };
            run.is_cut(concerned, run.now()) && run.staying().iter().any(is_reporter)
        },
    },
    KnownFailure {
        cause: "a leave waits for a sender that doesn't get its acknowledgement, and still reaches this node",
        scenario: scenarios::leaves::a_node_leaves_while_its_acknowledgement_is_lost,
        promises: &[Promise::LeaveIsQuick],
        explains: |run, concerned| {
            run.reliable.iter().any(|message| {
                message.delivered_to == Some(concerned[0])
                    && run.now() < message.sent + TIMEOUT
                    && run.is_cut(&[concerned[0], message.sender], run.now())
            })
        },
    },
];

/// Whether the host of `other` doesn't respond to `pid` at all.
fn is_silent(run: &Run, pid: Pid, other: Pid) -> bool {
    let has_silent_host = run.hosts[run.processes[other].host.index()].silence.is_some();
    has_silent_host && run.named(&run.processes[other].name) == other || run.is_cut(&[pid, other], run.now())
}
