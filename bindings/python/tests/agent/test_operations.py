"""The alerts and the reference tables that the manual gives to operators."""

import json
import os
import re
import shutil
import subprocess
from itertools import groupby
from pathlib import Path

import gossip
import pytest
from cli import StartAgent
from gossip_agent.cli.manual import HTTP, SAVED_MAPS, plain_page
from gossip_agent.cli.parser import build
from gossip_agent.dashboard.app import LIVE
from support import DEADLINE, ROOT, pool_config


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
    (tmp_path / "rules.yml").write_text((ROOT / "docs/operations.md").read_text().split("```yaml")[1].split("```")[0])

    subprocess.run(["promtool", "check", "rules", "rules.yml"], cwd=tmp_path, check=True)
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)


def markdown(entries: dict[str, str], head: str) -> str:
    """A section of the man page. Entries with a title become paragraphs, and the others rows of a table."""
    parts = []
    for is_prose, group in groupby(entries.items(), lambda entry: entry[0].istitle()):
        if is_prose:
            parts += [f"**{title}.** {text}\n" for title, text in group]
        else:
            parts.append(f"| {head} | |\n| --- | --- |\n" + "".join(f"| `{name}` | {text} |\n" for name, text in group))
    return "\n" + "\n".join(parts) + "\n"


@pytest.mark.parametrize(("part", "head", "entries"), [("routes", "route", HTTP), ("saved maps", "field", SAVED_MAPS)])
def test_the_manual_has_the_tables_of_the_man_page(part: str, head: str, entries: dict[str, str]) -> None:
    path, begin, end = ROOT / "docs/agent.md", f"<!-- generated: {part} -->\n", "<!-- end -->"
    front, rest = path.read_text().split(begin)
    fresh = front + begin + markdown(entries, head) + rest[rest.index(end) :]
    if os.environ.get("UPDATE_DOCS"):
        path.write_text(fresh)

    assert path.read_text() == fresh, "docs/agent.md is stale; run this test with UPDATE_DOCS=1"


def test_the_plain_man_page_has_every_route_and_no_troff() -> None:
    text = plain_page(build())

    assert [word for word in (*LIVE, "--without-lost", "/control/request") if word not in text] == []
    assert "\\" not in text and not re.search(r"^\s*\.[A-Za-z]", text, re.MULTILINE)


def test_the_manual_lists_every_metric_of_an_agent(agent: StartAgent) -> None:
    names = re.findall(r"^# TYPE (\w+)", agent().tell("metrics").stdout, re.MULTILINE)
    page = (ROOT / "docs/metrics.md").read_text()

    assert "gossip_build_info" in names and [name for name in names if f"`{name}" not in page] == []
