"""The command's advice is true, and it doesn't accept a mistake in silence."""

from contextlib import ExitStack
from pathlib import Path

import gossip
import pytest
from cli import DONE, KEYS, UNREACHABLE, StartAgent, key_file, run
from connect.hosts import new_address

from .fakes import Reply, fake_agent


@pytest.mark.slow
def test_a_seed_that_refuses_an_old_key_is_not_said_to_have_no_workers(tmp_path: Path) -> None:
    healthy, here = new_address(), new_address()
    seeds = f"{healthy},{here}"

    with ExitStack() as stack:
        for address, key in ((healthy, KEYS[1]), (here, KEYS[0])):
            host, _, port = address.partition(":")
            config, pool = gossip.connect_config("shop", bind_addr=host, bind_port=int(port), seeds=seeds, keys=[key])
            stack.enter_context(gossip.Gossip(config)).register_pool(pool)

        variables = {"GOSSIP_BIND": here, "GOSSIP_SEEDS": seeds, "GOSSIP_KEY_FILE": key_file(tmp_path, KEYS[0])}
        done = run(tmp_path, "members", "--app", "shop", **variables)

    assert here.partition(":")[0] in done.stdout and "key" in done.stderr, done
    assert "no worker runs" not in done.stderr and "remove it from the seeds" not in done.stderr


@pytest.mark.slow
def test_a_restore_without_workers_warns_of_no_agent(tmp_path: Path) -> None:
    (backup := tmp_path / "backup.json").write_text('{"key":"limit","text":"2"}\n')
    here = new_address()
    variables = {
        "GOSSIP_BIND": here,
        "GOSSIP_SEEDS": f"{here},{new_address()},{new_address()}",
        "GOSSIP_MIN_HOSTS": "1",
    }
    variables |= {"GOSSIP_KEY_FILE": key_file(tmp_path, KEYS[0]), "GOSSIP_MAP_FILE": str(tmp_path / "shop.map")}

    done = run(tmp_path, "map", "--app", "shop", "--load", str(backup), **variables)

    assert done.returncode == DONE and "loaded 1 " in done.stdout, done
    assert "the agent" not in done.stderr and "whole map" not in done.stderr


def test_a_dump_of_no_bytes_is_not_loaded(agent: StartAgent, tmp_path: Path) -> None:
    (dump := tmp_path / "backup.json").touch()

    done = agent(pool="1,map_size=1MiB").tell("map", "--load", str(dump))

    assert done.returncode != DONE and str(dump) in done.stderr


def test_an_empty_name_in_the_file_is_reported(tmp_path: Path) -> None:
    (file := tmp_path / "agent.toml").write_text('[node]\nname = ""\n')

    done = run(tmp_path, "agent", "--check", "--config", str(file))

    assert "name" in done.stderr.replace(str(file), "")


def test_a_rotation_ends_by_saying_that_the_secret_store_needs_the_key(agent: StartAgent, tmp_path: Path) -> None:
    done = agent("a", "--key-file", key_file(tmp_path, KEYS[0])).tell("keys", "rotate")

    assert done.returncode == DONE, done
    assert "taken require" not in done.stdout and "secret store" in done.stdout + done.stderr


def test_a_command_that_meets_the_web_server_of_an_application_suggests_app(tmp_path: Path) -> None:
    """Workers can share their port with it. `test_app.py` has the case of workers alone."""
    with fake_agent(lambda *_: Reply(b"<p>Welcome to the shop", kind="text/html")) as shop:
        done = run(tmp_path, "members", "--agent", shop.address)

    assert done.returncode == UNREACHABLE and "--app" in done.stderr
