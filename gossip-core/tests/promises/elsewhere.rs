//! The promises that the campaign can't check, because they need threads, sockets, DNS or a special pool.
//! Each is held by a test of its own.

use std::fs;
use std::path::Path;

/// Pairs of a promise and the name of its test.
#[rustfmt::skip]
const PROMISES: &[(&str, &str)] = &[
    // joining.md
    ("host names are resolved again for each attempt", "a_seed_that_comes_back_elsewhere_is_found_by_its_name"),
    ("join tries a random 64 addresses of a name", "a_name_with_thousands_of_addresses_is_joined_by_some_of_them"),
    ("join fails if the only other seed has the same name", "a_seed_with_the_same_name_is_an_error_but_the_node_itself_is_not"),
    ("join tries a busy seed again", "a_node_that_is_among_its_own_seeds_still_retries_a_busy_one"),
    ("a silent DNS server delays only its own seeds", "names_without_an_answer_hold_up_no_other_seed"),
    ("nothing continues after the timeout of a join", "a_join_that_ran_out_of_time_does_not_happen_later"),
    ("with a timeout of zero, join does nothing", "with_no_time_at_all_nothing_happens"),
    ("merge_remote_state has returned when join returns", "the_state_of_the_seed_is_merged"),
    ("notify_alive decides who becomes a member", "a_delegate_may_refuse_members"),
    ("leave doesn't wait long for a member that is gone", "a_leave_does_not_wait_long_for_a_member_that_has_crashed"),
    ("shutdown wakes blocked calls", "blocked_threads_are_woken_with_the_error_closed"),
    ("shutdown waits for running callbacks", "a_running_callback_is_waited_for_and_none_comes_after"),
    ("shutdown frees threads and file descriptors", "threads_and_descriptors_are_given_back"),
    ("dropping the last handle shuts the node down", "the_drop_of_the_last_handle_ends_the_node"),
    ("after leave, seeds and lost members aren't tried", "a_node_that_has_left_looks_for_no_member_until_it_joins_again"),
    ("a second node of a name is refused, and both are notified", "a_second_node_of_a_name_is_refused_and_reported"),
    ("an old announcement doesn't move a name", "an_old_announcement_of_an_unreachable_node_does_not_move_its_name"),
    ("dead_node_reclaim_time skips the check", "the_reclaim_time_still_lets_a_dead_name_move_unasked"),
    ("a live member that is forgotten by mistake stays", "a_live_member_that_is_forgotten_by_mistake_stays"),
    ("a node that is cut off doesn't report the others", "a_node_that_was_cut_off_harms_no_member_when_it_is_back"),
    ("lost members are tried for reconnect_timeout", "the_lost_are_forgotten_in_the_end"),
    ("a reassigned address doesn't merge two clusters", "two_clusters_do_not_become_one_by_an_address_that_changed_hands"),
    ("a node whose seeds all fail is isolated", "a_node_that_starts_before_its_seeds_is_isolated_until_they_are_there"),
    ("members share the work of reconnecting", "a_seed_that_never_answers_costs_a_large_cluster_no_more_than_a_small_one"),
    ("if all seeds are members, nothing is sent", "a_whole_cluster_rejoins_no_member"),
    // messages.md
    ("a message that is too large is refused with the limit", "a_message_too_large_for_a_packet_is_refused_with_the_limit"),
    ("a recipient is an address, a member's name or a host name", "a_member_named_like_an_address_does_not_get_its_traffic"),
    ("closed means a normal end without an acknowledgement", "a_receiver_that_closes_normally_without_an_acknowledgement_counts_as_reached"),
    ("not taken names the receiver's reason", "a_reliable_message_is_accepted_or_fails_with_the_reason"),
    ("many messages share a few connections", "a_thousand_messages_at_once_arrive_on_a_few_connections"),
    ("a connection that a firewall has forgotten is replaced", "a_kept_connection_that_falls_silent_is_replaced_in_time"),
    ("a Go member switches the pool to plain broadcasts and back", "a_member_that_does_not_understand_makes_the_pool_plain_until_it_is_gone"),
    ("a member that was cut off gets only the latest named broadcast", "of_one_name_only_the_latest_reaches_a_member_that_was_away"),
    ("broadcasts are paced", "a_flood_of_broadcasts_is_paced_and_all_of_it_arrives"),
    ("without loss, every member gets one copy", "without_loss_every_member_gets_one_copy_of_each_broadcast_at_once"),
    // map.md
    ("a write beyond a limit fails", "a_write_beyond_a_limit_fails_and_changes_nothing"),
    ("a join fails if the map isn't loaded in time, and loading goes on", "a_join_that_runs_out_of_time_fails_and_the_map_arrives_later"),
    ("a reader that falls behind is asked to read the whole map", "a_reader_that_falls_behind_is_asked_to_read_the_map_and_loses_no_message"),
    ("applications never see the map's traffic", "applications_receive_nothing_of_the_map"),
    // events.md
    ("a question without an answer gets its default", "without_any_answer_each_question_has_its_default_at_its_deadline"),
    ("a callback may call any function", "every_function_returns_from_every_callback"),
    ("callbacks of one pool run one at a time", "notices_of_a_pool_are_delivered_one_at_a_time"),
    ("a slow callback doesn't stop the pool", "a_stuck_callback_stalls_neither_probing_nor_the_other_pool"),
    ("membership changes are never dropped", "while_a_callback_is_stuck_messages_are_dropped_and_counted_but_no_change_of_membership"),
    ("a callback may panic", "a_panic_in_a_callback_is_counted_and_harms_no_other"),
    ("ended is always the last event", "notify_shutdown_is_the_last_callback"),
    ("one queue serves many pools and nodes", "one_queue_serves_pools_of_several_nodes_and_names_the_source"),
    ("the file descriptor is readable while events are queued", "the_file_descriptor_is_readable_while_an_event_or_overflow_is_pending"),
    ("dropped events are reported in one overflow", "an_overflow_is_reported_once"),
    ("a queue without pings sleeps", "a_queue_without_pings_sleeps_while_the_pool_is_quiet"),
    ("with too few threads, start fails and can be repeated", "with_too_few_threads_a_node_starts_whole_or_not_at_all"),
];

#[test]
fn the_other_promises_have_their_tests() {
    let sources = read_sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests"));
    let mut missing = PROMISES.to_vec();
    missing.retain(|(_, test)| !sources.contains(&format!("fn {test}(")));

    assert!(missing.is_empty(), "these tests no longer exist; name the ones that replace them: {missing:#?}");
}

pub fn read_sources(folder: &Path) -> String {
    let mut sources = String::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources += &read_sources(&path);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources += &fs::read_to_string(path).unwrap();
        }
    }
    sources
}
