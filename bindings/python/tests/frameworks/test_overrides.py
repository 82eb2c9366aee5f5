"""Django's `override_settings` makes Channels forget its layers."""

from rig.pausing import without_pauses

from frameworks.sites import Site
from frameworks.sites import site as site

PROGRAM = """
import django
from asgiref.sync import async_to_sync
from channels.layers import get_channel_layer
from django.test import override_settings
from gossip._process.lifecycle import _open

def nodes():
    return sum(not node.closed for node in _open)

def override():
    with override_settings(CHANNEL_LAYERS={}):
        pass

django.setup()
kept = get_channel_layer()
channel = async_to_sync(kept.new_channel)()
async_to_sync(kept.group_add)("room", channel)
override()
async_to_sync(get_channel_layer().group_send)("room", {"type": "said"})
override()
consumer = {"layer": get_channel_layer()}
consumer["cycle"] = consumer
async_to_sync(consumer["layer"].start)()
del consumer
override()
print(nodes(), async_to_sync(kept.receive)(channel))
del kept
override()
print(nodes())
"""


def test_forgotten_layers_close_and_a_kept_one_works(site: Site) -> None:
    status, output = site.python("-c", PROGRAM).end()
    assert (status, without_pauses(output)) == (0, "1 {'type': 'said'}\n0\n")
