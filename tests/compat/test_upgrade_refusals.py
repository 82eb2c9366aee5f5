"""The upgrade step for refused joins."""

from steps import follows
from versions import KEY, Version, boot, expect_pool, fill, new, seeds
from versions import released_version as released_version


@follows("Give each pool only seeds that have that pool")
def test_a_seed_of_another_application(old: Version) -> None:
    shop_host, blog_host = hosts = boot(2)
    settings = {"GOSSIP_KEY": KEY, "GOSSIP_MIN_HOSTS": "1"}
    [shop] = fill([new.worker(shop_host, GOSSIP_SEEDS=shop_host.address, GOSSIP_KEY=KEY)])
    # For the last release, the connection is only closed.
    blog = old.worker(blog_host, (), "blog", GOSSIP_SEEDS=seeds(hosts), **settings)
    expect_pool([blog], {})
    blog.finish()
    blog = new.worker(blog_host, (), "blog", GOSSIP_SEEDS=seeds(hosts), **settings)
    blog.expect("'another label' in pool._core.why_not_ready()", True)
    assert blog.ask("pool.wait_ready(2).name") == "INCOMPLETE"
    blog.finish()

    blog = new.worker(blog_host, (), "blog", GOSSIP_SEEDS=blog_host.address, **settings)

    expect_pool([blog], {})
    expect_pool([shop])
