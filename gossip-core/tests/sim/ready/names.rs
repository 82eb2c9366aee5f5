//! A node whose name the members list at another address.

use gossip_core::State;

use super::*;

fn three_pods(world: &mut World) -> Vec<HostId> {
    let mut pods = vec![old_pod(world)];
    pods.extend(world.spawn(2, &pod()));
    world.run_for(SECOND * 15);
    pods
}

#[test]
fn it_is_not_ready_until_the_holder_of_the_name_is_gone() {
    let ends: [fn(&mut World, HostId); 3] =
        [|world, host| _ = world.leave(host), World::kill, World::power_off];
    for (end, seeds) in ends.into_iter().zip([&[0, 1, 2][..], &[0], &[1]]) {
        for_each_seed(5, |world| {
            let pods = three_pods(world);
            world.set_dns("service", &seeds.iter().map(|&index| pods[index]).collect::<Vec<_>>());
            let clone = world.spawn_as(pods[1], &pod());
            world.serve(clone, "topic", 1).unwrap();

            assert_eq!(wait(world, clone, DEADLINE), Readiness::Incomplete);
            let why = world.machine(clone).why_not_ready().unwrap();
            assert!(why.contains("name") && why.contains(&world.addr(pods[1]).to_string()), "{why}");
            assert!(world.machine(clone).servers("topic").is_empty());

            world.set_dns("service", &pods);
            end(world, pods[1]);
            assert_eq!(wait(world, clone, SECOND * 15), Readiness::Joined);
            assert!(has_flag(world, clone));
            assert_eq!(world.machine(clone).why_not_ready(), None);
            // A member that has just heard from the holder checks again after 5 s.
            world.run_until(SECOND * 10, |world| {
                world.belief(pods[0], clone).is_some_and(|member| member.addr() == world.addr(clone))
            });
        });
    }
}

#[test]
fn of_two_that_start_together_the_one_that_the_members_accept_is_ready() {
    for_each_seed(10, |world| {
        let old = old_pod(world);
        let first = world.spawn(1, &pod())[0];
        let clones = [first, world.spawn_as(first, &pod())];
        world.set_dns("service", &[old, clones[0], clones[1]]);

        let waits = clones.map(|clone| begin(world, clone, DEADLINE));

        for wait in waits {
            let is_joined = finish(world, wait, DEADLINE + SECOND) == Readiness::Joined;
            assert_eq!(is_joined, world.belief(old, first).unwrap().addr() == world.addr(wait.0));
        }
    });
}

#[test]
fn a_restart_waits_only_for_the_check_of_a_former_address() {
    for (has_left, moves, limit) in [(false, false, 2), (true, true, 2), (false, true, 22)] {
        for_each_seed(5, |world| {
            let pod = three_pods(world)[1];
            if has_left {
                world.leave(pod);
                world.run_for(SECOND);
            }
            world.crash(pod);
            if moves {
                world.restart_elsewhere(pod)
            } else {
                world.restart(pod)
            }

            let wait = begin(world, pod, DEADLINE);

            assert_eq!(finish(world, wait, SECOND * limit / 10), Readiness::Joined);
        });
    }
}

#[test]
fn a_conflict_ends_when_the_whole_pool_has_left() {
    for_each_seed(3, |world| {
        let pods = three_pods(world);
        world.set_dns("service", &pods);
        let clone = world.spawn_as(pods[1], &pod());
        assert_eq!(wait(world, clone, DEADLINE), Readiness::Incomplete);

        for host in [pods[1], pods[0], pods[2]] {
            world.leave(host);
            world.run_for(SECOND / 100);
            world.kill(host);
        }
        world.run_for(SECOND * 30);

        let why = world.machine(clone).why_not_ready();
        assert!(why.as_ref().is_none_or(|why| !why.contains("name conflict")), "{why:?}");
    });
}

#[test]
fn the_members_list_the_successor_of_a_dead_member_when_it_is_ready() {
    for (end, tenths) in [(World::kill as fn(&mut World, HostId), 2), (World::power_off, 22)] {
        for_each_seed(5, |world| {
            let pods = three_pods(world);
            end(world, pods[1]);
            world.run_until(DEADLINE, |world| world.all_see(pods[1], State::Dead));
            world.restart_elsewhere(pods[1]);

            let wait = begin(world, pods[1], DEADLINE);

            assert_eq!(finish(world, wait, SECOND * tenths / 10), Readiness::Joined);
            world.run_until(SECOND / 20, |world| world.all_see(pods[1], State::Alive));
        });
    }
}
