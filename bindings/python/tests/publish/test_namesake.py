"""A script that has the name of a member, as it does beside an agent if both use the host's name."""

import time

import gossip

DEADLINE = 30


def node(name: str) -> gossip.Gossip:
    return gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0))


def publish_as(name: str, config: gossip.PoolConfig) -> bool:
    with node(name) as script:
        try:
            script.register_pool(config).publish("drop", b"user:42")
        except gossip.JoinError:
            return False
    return True


def test_publish_works_beside_a_namesake_whose_subscription_has_ended() -> None:
    with node("web2") as elsewhere, node("web1") as here:
        server = elsewhere.register_pool(gossip.PoolConfig.lan(1, probe_interval=30, probe_timeout=3))
        config = gossip.PoolConfig.lan(1, seeds=[elsewhere.address], probe_interval=30, probe_timeout=3)
        agent = here.register_pool(config)
        assert agent.wait_ready(DEADLINE)
        with server.subscribe("drop") as drops:
            agent.subscribe("debug").close()

            # The seed needs a moment to learn that the subscription has ended.
            deadline = time.monotonic() + DEADLINE
            while not publish_as("web1", config):
                assert time.monotonic() < deadline
                time.sleep(0.1)

            assert drops.get(DEADLINE) == gossip.Publication("drop", b"user:42", "web1", {})
