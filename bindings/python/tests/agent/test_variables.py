"""The agent names the variables that it ignores."""

from pathlib import Path

import pytest
from cli import StartAgent, run


@pytest.mark.parametrize(
    ("name", "warning"),
    [
        ("GOSSIP_KEYS", "GOSSIP_KEYS is ignored; did you mean GOSSIP_KEY?"),
        ("gossip_key", "did you mean GOSSIP_KEY?"),
        ("GOSSIP_KEYFILE", "did you mean GOSSIP_KEY_FILE?"),
        ("GOSSIP_SEED", "did you mean GOSSIP_SEEDS?"),
        ("GOSSIP_BIND_ADDR", "did you mean GOSSIP_BIND?"),
        ("GOSSIP_PORT", "did you mean GOSSIP_BIND?"),
        ("GOSSIP_MAP_SIZE", "--pool ID,map_size="),
        ("GOSSIP_SNIFF_TIMEOUT", "--set sniff_timeout="),
        ("GOSSIP_COLOUR", "gossip agent --help"),
        ("\ufeffGOSSIP_KEY", "GOSSIP_KEY is ignored; remove"),
        ("GOSSIP_KEY: c2VjcmV0", "GOSSIP_KEY is ignored; remove"),
    ],
)
def test_a_check_names_the_variable_but_not_its_value(tmp_path: Path, name: str, warning: str) -> None:
    done = run(tmp_path, "agent", "--check", **{name: "c2VjcmV0"})

    assert done.returncode == 0 and warning in done.stderr and "c2VjcmV0" not in done.stdout + done.stderr


@pytest.mark.parametrize("service", ["GOSSIP", "GOSSIP_AGENT"])
def test_those_of_kubernetes_and_of_the_commands_get_no_warning(tmp_path: Path, service: str) -> None:
    endings = "SERVICE_HOST SERVICE_PORT SERVICE_PORT_GOSSIP_UDP PORT_7946_TCP PORT_7946_UDP_ADDR PORT_7946_TCP_PORT"
    variables = {f"{service}_{ending}": "7946" for ending in endings.split()}
    variables |= {f"{service}_PORT": "udp://127.0.0.9:7946", "GOSSIP_AGENT": "a.sock", "GOSSIP_NAME": "a"}

    assert run(tmp_path, "agent", "--check", **variables).stderr == ""


def test_a_running_agent_warns_too(agent: StartAgent) -> None:
    assert "GOSSIP_KEY?" in agent(GOSSIP_KEYS="c2VjcmV0").warning("GOSSIP_KEYS")


@pytest.mark.parametrize("separator", ["", "_", "-"])
def test_a_key_that_continues_the_name_is_not_printed(tmp_path: Path, separator: str) -> None:
    done = run(tmp_path, "agent", "--check", **{f"GOSSIP_KEY{separator}MDEyMzQ1Njc4OWFiY2RlZg": "="})

    assert "GOSSIP_KEY is ignored; remove" in done.stderr and "MDEy" not in done.stdout + done.stderr
