"""A user's variables don't change the result of a job."""

import re

from rig.paths import ROOT

from runner.environment import for_tests


def test_the_settings_for_downloads_and_tools_stay() -> None:
    user = dict.fromkeys(["https_proxy", "PIP_INDEX_URL", "PYTHON", "PYTHONHOME", "GOSSIP_SEED"], "x")
    assert user.items() <= for_tests(user).items()


def test_the_settings_of_an_agent_and_a_service_go() -> None:
    user = dict.fromkeys(["GOSSIP_KEY_FILE", "GOSSIP_SEEDS", "NOTIFY_SOCKET", "FORCE_COLOR"], "x")
    assert for_tests(user) == for_tests({})


def test_cargo_empties_every_variable_of_connect() -> None:
    source = (ROOT / "gossip-core/src/runtime/worker/connect/environment.rs").read_text(encoding="utf-8")
    config = (ROOT / ".cargo/config.toml").read_text(encoding="utf-8")
    emptied = re.findall(r'(\w+) = \{ value = "", force = true \}', config)
    assert "GOSSIP_SEEDS" in emptied
    assert sorted(emptied) == sorted(re.findall(r'\("(GOSSIP_\w+)", ', source))


def test_loopback_is_added_to_the_hosts_without_a_proxy() -> None:
    assert for_tests({})["no_proxy"] == "localhost,127.0.0.1"
    assert for_tests({"NO_PROXY": "mirror"})["no_proxy"] == "mirror,localhost,127.0.0.1"
    assert for_tests({"no_proxy": "*"})["no_proxy"] == "*"


def test_a_job_gets_a_locale_without_translations() -> None:
    assert for_tests({"LANG": "de_DE", "LANGUAGE": "de"})["LC_ALL"] == "C.UTF-8"
    assert for_tests({"LC_ALL": "C"})["LC_ALL"] == "C"
