"""The alerts and the reference tables that the manual gives to operators."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import gossip
import pytest
from cli import EVENTS, ROUTES, StartAgent
from support import DEADLINE, ROOT, pool_config

from .terminal import screen_of


@pytest.mark.slow
def test_the_alerts_fire_for_a_troubled_topic_only(node: gossip.Gossip, tmp_path: Path) -> None:
    if not shutil.which("promtool"):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)("promtool is not installed")
    pool = node.register_pool(pool_config())
    for topic in ("good", "bad", "idle"):
        with pool.serve(topic, lambda _: b""):
            pool.request("a", topic, b"", timeout=DEADLINE)

    def per_minute(series: str) -> int:
        is_lost = "late" in series or "in_doubt" in series
        return 0 if "idle" in series else 100 if "replied" in series else 20 if is_lost and "bad" in series else 1

    names = re.findall(r"^gossip_pool_topic_\w+_total\{.*\}", pool.metrics(), re.MULTILINE)
    firing = [f'{{alertname="{name}",topic="bad"}}' for name in ("GossipCallsFail", "GossipTopicOverloaded")]
    expected = {
        "expr": 'count by (alertname, topic) (ALERTS{alertstate="firing"})',
        "eval_time": "15m",
        "exp_samples": [{"labels": labels, "value": 1} for labels in firing],
    }
    inputs = [{"series": name, "values": f"0+{per_minute(name)}x20"} for name in names]
    test = {"interval": "1m", "input_series": inputs, "promql_expr_test": [expected]}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [test]}))
    (tmp_path / "rules.yml").write_text((ROOT / "examples/alerts.yml").read_text())

    subprocess.run(["promtool", "check", "rules", "rules.yml"], cwd=tmp_path, check=True)
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)


def test_the_plain_man_page_has_every_route_and_event_and_no_troff(tmp_path: Path) -> None:
    # There is no `man` on this path.
    text = "\n".join(screen_of(tmp_path, 100, "man", PATH=str(tmp_path)))

    assert [word for word in (*ROUTES, *EVENTS, "--without-lost", "/control/request") if word not in text] == []
    assert "\\" not in text and not re.search(r"^\s*\.[A-Za-z]", text, re.MULTILINE)


def test_the_manual_lists_every_metric_of_an_agent(agent: StartAgent) -> None:
    names = re.findall(r"^# TYPE (\w+)", agent().tell("metrics").stdout, re.MULTILINE)
    page = (ROOT / "docs/reference/metrics.md").read_text()

    assert "gossip_build_info" in names and [name for name in names if f"`{name}" not in page] == []
