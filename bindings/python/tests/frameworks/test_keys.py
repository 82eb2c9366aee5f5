"""The encryption keys of a backend."""

from base64 import b64encode
from typing import Any

import gossip
import pytest
from support import DEADLINE, eventually, need, reserved_port

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment
from frameworks.test_channels import MakeLayer, numbered, run
from frameworks.test_channels import make_layer as make_layer

NEW_KEY = bytes(range(1, 33))


@pytest.fixture(autouse=True)
def quick_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, seconds in {"INTERVAL": 0.01, "SPEAK_AFTER": 0.1, "REQUIRE_AFTER": 0.2}.items():
        monkeypatch.setattr(f"gossip.contrib._shared_key_file.{name}", seconds)


def keys_of(layer: Any) -> list[bytes]:
    return list(layer._processes.get().node.pool().keyring.keys())


def test_a_backend_follows_a_rotation_of_the_sites_other_pool(
    make_layer: MakeLayer, deployment: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GOSSIP_KEY_FILE", deployment.settings.pop("key_file"))
    server = make_layer()
    channel = run(server.new_channel())

    with reserved_port() as port, gossip.connect("rotating", bind_port=port, worker_ports="0") as pool:
        pool.rotate_key(NEW_KEY, timeout=DEADLINE)

    eventually(lambda: keys_of(server) == [NEW_KEY])
    run(make_layer().send(channel, numbered(1)))
    assert run(server.receive(channel)) == numbered(1)
    assert deployment.key_file.read_bytes().split() == [b64encode(NEW_KEY)]


def test_a_backend_without_a_key_leaves_the_ports_of_another_site_alone(make_layer: MakeLayer) -> None:
    run(make_layer().start())
    other = make_layer(key_file=None)

    with pytest.raises(OSError, match="its own bind_port"):
        run(other.start())
    assert all(owner() is not other for owner in need("gossip.contrib.channels")._owners.values())


def test_a_backend_keeps_its_keys_while_the_file_is_unusable(
    make_layer: MakeLayer, deployment: Deployment, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("DEBUG", "gossip.channels")
    layer = make_layer()
    run(layer.start())
    (old,) = keys_of(layer)

    for content in (b"", b"half a k"):
        deployment.key_file.write_bytes(content)
        caplog.clear()
        eventually(lambda: "cannot follow the key file" in caplog.text)
        assert keys_of(layer) == [old]

    deployment.key_file.write_bytes(b64encode(old) + b"\r\n" + b64encode(NEW_KEY))
    eventually(lambda: keys_of(layer) == [old, NEW_KEY])


def test_a_restored_key_file_brings_no_retired_key_back(
    make_layer: MakeLayer, deployment: Deployment, caplog: pytest.LogCaptureFixture
) -> None:
    layer, backup = make_layer(), deployment.key_file.read_bytes()
    run(layer.start())
    deployment.key_file.write_bytes(b64encode(NEW_KEY))
    eventually(lambda: keys_of(layer) == [NEW_KEY])

    deployment.key_file.write_bytes(backup)

    eventually(lambda: "has a retired key again" in caplog.text)
    assert keys_of(layer) == [NEW_KEY]
