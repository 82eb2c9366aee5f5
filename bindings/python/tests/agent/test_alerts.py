"""The rules of examples/alerts.yml, with the series of a real worker."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import gossip
import pytest
from support import DEADLINE, ROOT

pytestmark = pytest.mark.slow

RULES = ROOT / "examples/alerts.yml"
MINUTES = 20
RISING = f"0+60x{MINUTES}"
HEALTHY = {"gossip_pool_ready": f"1x{MINUTES}", "replied": RISING, '"saved"': RISING, "up{": f"1x{MINUTES}"}
"""The values of the series that contain these texts. All others are 0."""
SECOND_READY, SECOND_ISOLATED = 'gossip_pool_ready.*worker="2"', 'isolated.*worker="2"'
FAULTS = {
    "GossipHostMissing": [{'seed_host="10.0.0.1"': f"1x{MINUTES}"}, {"seeds_unresolved": f"1x{MINUTES}"}],
    "GossipNotReady": [{SECOND_READY: f"0x{MINUTES}"}, {SECOND_READY: "0 stale _ " * 7}],
    "GossipScrapeFails": [{"up{": f"1 0x{MINUTES}", "gossip_pool_ready": "1 stale"}],
    # A worker that isn't a member appears only in the scrapes that it answers itself.
    "GossipIsolated": [{"isolated": f"1x{MINUTES}"}, {SECOND_ISOLATED: "1 stale _ " * 7}],
    "GossipMembersLost": [{"members_lost": f"1x{MINUTES}"}],
    "GossipMapNotSaved": [{"unsaved_age": RISING}, {'map_saves_total.*"failed"': RISING}],
    "GossipKeyFileMismatch": [{"key_file_mismatch": f"1x{MINUTES}"}],
    "GossipCallsFail": [{'topic_calls_total.*worker="2".*in_doubt': RISING}],
    "GossipTopicOverloaded": [{"topic_served_total.*late": RISING}],
    "GossipUnhealthy": [{"health_score": f"1x{MINUTES}"}],
    "GossipSuspected": [{"refutations": RISING}],
    "GossipUdpBlocked": [{"saved_by_stream": RISING}],
    "GossipTcpBlocked": [{"tcp_failures": RISING}],
    "GossipNameConflict": [{"conflicts": RISING}],
    "GossipRefusing": [{"no_key": RISING}],
    "GossipDropping": [{'"inbox_full"': RISING}, {"no_buffer": RISING}],
    "GossipStalled": [{"stalls": RISING}],
}
HARMLESS = [
    {},
    # An idle service, whose calls have failed long ago.
    {"replied": f"9x{MINUTES}", "in_doubt": f"50x{MINUTES}"},
    # Another host reloads, and then this one, with a few failed calls.
    {"seed_host_missing": "_x5 1 stale", "gossip_pool_ready": "1x8 _ 0 1x10", "up{": "1x8 0 1x11"},
    {"replied": "0+60x8 0+60x11", "in_doubt": "0x7 30 0x11", "stalls|refutations|end_of_stream": "0x8 5x11"},
    # In a rolling update behind a DNS cache, some host is missing at every moment.
    {'seed_host="10.0.0.1"': "1 stale " * 10, 'seed_host="10.0.0.2"': "stale 1 " * 10},
    {'seed_host="10.0.0.1"': "_x5 1 _x10"},
    # A worker ends before it is ready, or just after the others.
    {SECOND_READY: "_x5 0 0 stale"},
    {SECOND_READY: "1x5 stale 0 stale _ _ 0 1x8"},
    {SECOND_ISOLATED: "0x5 1 1 stale"},
    # A paused worker has missed a rotation, and then takes the new key from its file.
    {"key_file_mismatch": "0x5 1 0x13"},
    # Only one call is made, and fails.
    {"replied": f"0x{MINUTES}", "in_doubt": "0x5 1x14"},
]


@pytest.fixture(autouse=True)
def promtool() -> None:
    if not shutil.which("promtool"):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)("promtool is not installed")


def series_of_two_workers() -> list[str]:
    with gossip.connect("alerts", bind_port=0, seeds=[]) as pool, pool.serve("price", lambda _: b""):
        pool.call("price", b"", timeout=DEADLINE)
        text = pool.host_metrics()
    used = "|".join(set(re.findall(r"\b(?:gossip_pool|memberlist)_\w+", RULES.read_text())))
    names = re.findall(rf"(?m)^((?:{used}){{.*)}} ", text)
    names += [f'gossip_pool_seed_host_missing{{pool="1",worker="0",seed_host="10.0.0.{it}"' for it in (1, 2)]
    lines = [re.sub(r'worker="\d+"', f'worker="{worker}"', name) + "," for name in names for worker in (1, 2)]
    return [f'{line}job="shop",instance="web1"}}' for line in (*lines, "up{")]


def test_each_fault_raises_its_own_alert_once_and_healthy_work_none(tmp_path: Path) -> None:
    names = series_of_two_workers()

    def case(changes: dict[str, str], alert: str | None) -> dict[str, object]:
        rules = [*changes.items(), *((re.escape(text), values) for text, values in HEALTHY.items())]

        def values(name: str) -> str:
            return next((values for pattern, values in rules if re.search(pattern, name)), f"0x{MINUTES}")

        expected = {
            "expr": f'count by (alertname) (max_over_time(ALERTS{{alertstate="firing"}}[{MINUTES}m]))',
            "eval_time": f"{MINUTES - 1}m",
            "exp_samples": [{"labels": f'{{alertname="{alert}"}}', "value": 1}] if alert else [],
        }
        inputs = [{"series": name, "values": values(name)} for name in names]
        return {"name": str(changes), "interval": "1m", "input_series": inputs, "promql_expr_test": [expected]}

    tests = [case(changes, alert) for alert, faults in FAULTS.items() for changes in faults]
    tests += [case(changes, None) for changes in HARMLESS]
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": tests}))

    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
    assert re.findall(r"alert: (\w+)", RULES.read_text()) == list(FAULTS)


def test_the_health_score_of_a_node_that_is_left_alone_raises_no_alert(tmp_path: Path) -> None:
    names = series_of_two_workers()

    def case(alive: int, alerts: int) -> dict[str, object]:
        values = {"health_score": 7, "gossip_pool_ready": 1, 'node_state="alive"': alive}
        inputs = [
            {"series": it, "values": f"{values[text]}x{MINUTES}"} for it in names for text in values if text in it
        ]
        expression = 'count(ALERTS{alertname="GossipUnhealthy",alertstate="firing"}) or vector(0)'
        expected = {"expr": expression, "eval_time": "15m", "exp_samples": [{"labels": "{}", "value": alerts}]}
        return {"interval": "1m", "input_series": inputs, "promql_expr_test": [expected]}

    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [case(1, 0), case(2, 1)]}))

    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)


def test_the_manual_has_a_valid_configuration_and_names_only_these_alerts(tmp_path: Path) -> None:
    [configuration] = re.findall(r"(?s)```yaml\n(.*?)```", (ROOT / "docs/start/production.md").read_text())
    (tmp_path / "prometheus.yml").write_text(configuration)
    shutil.copy(RULES, tmp_path)

    subprocess.run(["promtool", "check", "config", "prometheus.yml"], cwd=tmp_path, check=True)
    named = {name for page in ROOT.glob("docs/**/*.md") for name in re.findall(r"`(Gossip[A-Z]\w+)`", page.read_text())}
    assert "GossipHostMissing" in named
    assert not {name for name in named - FAULTS.keys() if not re.match("Gossip(Error|Verify|To|Nodes|Interval)", name)}
