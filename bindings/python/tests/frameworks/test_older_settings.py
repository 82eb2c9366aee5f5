"""Settings of backends that were chosen for 0.1.5."""

from support import DEADLINE

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment
from frameworks.test_channels import MakeLayer, numbered, run
from frameworks.test_channels import make_layer as make_layer


def test_min_members_may_count_the_former_seed_node(make_layer: MakeLayer) -> None:
    server, worker = make_layer(min_members=3), make_layer(min_members=3)
    run(server.start())

    run(server.send("thumbnails", numbered(1)))

    assert run(worker.receive("thumbnails")) == numbered(1)


def test_the_first_worker_port_usually_stays_free_for_a_second_site(
    make_layer: MakeLayer, deployment: Deployment
) -> None:
    # Linux doesn't choose these ports by itself.
    ports = range(22300, 22400)
    for _ in range(4):
        run(make_layer(worker_ports=ports).start())
    pool = deployment.observer()

    pool.wait_for(lambda pool: sum(member.port in ports for member in pool) == 4, timeout=DEADLINE)

    # Random ports are the lowest four once in four million runs.
    assert not {member.port for member in pool} >= set(ports[:4])
