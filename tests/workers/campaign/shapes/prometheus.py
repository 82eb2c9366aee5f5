"""Collects the series that Prometheus would have, and lets promtool evaluate the alerts on them."""

import json
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Mapping
from pathlib import Path

from rig.paths import ROOT

RULES = ROOT / "examples/alerts.yml"
# The seconds between two places in a series.
INTERVAL = 5

_USED = "|".join(set(re.findall(r"\b(?:gossip_pool|memberlist)_\w+", RULES.read_text())))
_SAMPLE = re.compile(rf"(?m)^((?:{_USED}){{.*)}} (\S+)$")
_COUNTER = re.compile(
    r'gossip_pool_((refutations|probes_saved_by_stream|conflicts|refused)_total|dropped_total.*(_full|no_buffer)")'
)

# The name of an alert, and its host.
Alert = tuple[str, str]


class Prometheus:
    def __init__(self) -> None:
        self._series: defaultdict[str, dict[int, str]] = defaultdict(dict)
        self._place = 0
        self._latest: dict[str, str] = {}
        self._tests: dict[str, dict[str, object]] = {}

    def add(self, seconds: int, texts: Mapping[str, str | None]) -> None:
        """Stores a scrape of all targets, so many seconds after the last. A target that hasn't answered has `None`."""
        self._place += seconds // INTERVAL
        samples = {}
        for instance, text in texts.items():
            labels = f'job="shop",instance="{instance}"}}'
            samples["up{" + labels] = str(int(text is not None))
            samples |= {f"{name},{labels}": value for name, value in _SAMPLE.findall(text or "")}
        for name in self._latest.keys() | samples.keys():
            self._series[name][self._place] = samples.get(name, "stale")
        self._latest = samples

    def values(self, metric: str, instance: str) -> list[float]:
        """Those of the last scrape, one for each worker."""
        pattern = re.compile(f'{metric}{{.*instance="{re.escape(instance)}"')
        return [float(value) for name, value in self._latest.items() if pattern.match(name)]

    def counters(self) -> dict[str, float]:
        """The last values of the counters whose alerts fire if they rise at all."""
        return {name: float(value) for name, value in self._latest.items() if _COUNTER.match(name)}

    def expect_none_so_far(self, fault: str) -> None:
        self._expect(fault, f'max_over_time(ALERTS{{alertstate="firing"}}[{self._place * INTERVAL}s])', [])

    def expect_firing(self, fault: str, alerts: Iterable[Alert], ignored: Iterable[str] = ()) -> None:
        self._expect(fault, f'ALERTS{{alertstate="firing",alertname!~"{"|".join(ignored)}"}}', alerts)

    def _expect(self, fault: str, selected: str, alerts: Iterable[Alert]) -> None:
        samples = [{"labels": f'{{alertname="{name}",instance="{host}"}}', "value": 1} for name, host in alerts]
        expression = f"max by (alertname, instance) ({selected})"
        self._tests[fault] = {"expr": expression, "eval_time": f"{self._place * INTERVAL}s", "exp_samples": samples}

    def evaluate(self, file: Path) -> dict[str, str]:
        """Returns promtool's complaint for each expectation that isn't met. Its input stays in `file`."""
        places = range(self._place + 1)
        inputs = [
            {"series": name, "values": " ".join(values.get(place, "_") for place in places)}
            for name, values in self._series.items()
        ]
        test = {"interval": f"{INTERVAL}s", "input_series": inputs, "promql_expr_test": list(self._tests.values())}
        file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "15s", "tests": [test]}))
        result = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True)
        if result.returncode == 0:
            return {}
        output = " ".join((result.stdout + result.stderr).split())
        complaints = re.findall(r"time: (\w+), (exp: .*?)(?= expr:|$)", output)
        found = {_seconds(time): text for time, text in complaints}
        times = {fault: _seconds(str(test["eval_time"])) for fault, test in self._tests.items()}
        return {fault: found[time] for fault, time in times.items() if time in found} or {"promtool fails": output}


def _seconds(duration: str) -> int:
    return sum(int(number) * {"h": 3600, "m": 60, "s": 1}[unit] for number, unit in re.findall(r"(\d+)(\w)", duration))
