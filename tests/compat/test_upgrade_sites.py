"""The upgrade step for the label of a Django site."""

from rig.network import Host
from rig.waiting import DEADLINE, eventually
from steps import follows
from versions import Version, Worker, boot, new
from versions import released_version as released_version

LAYER = (
    "import asyncio, django.conf; from gossip.contrib.channels import GossipChannelLayer",
    "django.conf.settings.configure(SECRET_KEY='shop'); layer, loop = GossipChannelLayer(), asyncio.new_event_loop()",
    "channel = loop.run_until_complete(layer.new_channel()); loop.run_until_complete(layer.group_add('all', channel))",
)


def site(version: Version, host: Host) -> Worker:
    process = version.python(host)
    process.do(*LAYER)
    return process


@follows("Stop all processes of the site before you start the new ones")
def test_a_site_with_empty_settings(old: Version) -> None:
    [host] = boot(1)
    former, early = site(old, host), site(new, host)
    eventually(lambda: "cannot join a seed" in early.log(), "the new process warns")
    eventually(lambda: "label_mismatch" in former.log(), "the old process warns")

    former.finish()
    early.finish()
    first, second = site(new, host), site(new, host)

    first.do("loop.run_until_complete(layer.group_send('all', {'type': 'news'}))")
    received = second(f"loop.run_until_complete(asyncio.wait_for(layer.receive(channel), {DEADLINE / 2}))")
    assert received == {"type": "news"}
