"""With the numbers in the manifests, an update with a mistake halts, and a correct one completes."""

import contextlib
import re

import gossip
import pytest
from gossip.testing import Node, Simulation
from support import ROOT

pytestmark = pytest.mark.parametrize("file", ["service.yaml", "agent.yaml"])


class Deployment:
    """The ready pods of a manifest, which hold an entry in their map."""

    def __init__(self, sim: Simulation, file: str) -> None:
        manifest = (ROOT / "examples" / file).read_text()
        self.replicas, self.surge, min_members = (
            int(re.findall(rf"{setting}(\d+)", manifest)[0])
            for setting in ("replicas: ", "maxSurge: ", r"args: .*min.members\D+")
        )
        self.sim, self.ready = sim, set[str]()
        self.names = [f"pod-{number}" for number in range(2 * self.replicas + 2 * self.surge)]
        # Unlike the Service's name, this list also has the pods that don't exist yet.
        self.config = gossip.PoolConfig.lan(1, map_size=1 << 20, min_members=min_members, seeds=self.names, min_hosts=1)
        self.old = self.start(self.replicas, self.config)
        self.wait_until_ready(self.old)
        self.old[0].map["flag"] = b"on"

    def start(self, count: int, config: gossip.PoolConfig) -> list[Node]:
        names = self.names[len(self.sim.nodes) :][:count]
        return [self.sim.spawn_one(name, config, main=self._main) for name in names]

    def wait_until_ready(self, pods: list[Node]) -> None:
        self.sim.run_until(lambda: self.ready >= {pod.name for pod in pods}, 120)

    async def _main(self, pod: Node) -> None:
        with contextlib.suppress(gossip.ClosedError):
            while await pod.wait_ready(30) is gossip.Readiness.INCOMPLETE:
                pass
            self.ready.add(pod.name)


@pytest.mark.slow
def test_the_successors_of_stuck_pods_stay_unready(file: str) -> None:
    with Simulation(1) as sim:
        deployment = Deployment(sim, file)
        mistaken = deployment.config.replace(id=2)
        stuck = deployment.start(deployment.surge, mistaken)
        sim.advance(2)

        # maxSurge doesn't count terminating pods.
        successors = deployment.start(deployment.surge, mistaken)
        sim.run_until(lambda: all(len(pod) == 2 * deployment.surge for pod in successors))
        for pod in stuck:
            sim.wait(pod.leave())
            pod.kill()
        sim.advance(35)  # longer than `wait_ready`

        assert deployment.ready == {pod.name for pod in deployment.old}


def test_a_correct_update_keeps_the_map(file: str) -> None:
    with Simulation(1) as sim:
        deployment = Deployment(sim, file)
        new = []
        for pod in deployment.old:
            new += deployment.start(1, deployment.config)
            deployment.wait_until_ready(new)
            sim.wait(pod.leave())
            pod.kill()

        assert [pod.map.get("flag") for pod in new] == [b"on"] * deployment.replicas
