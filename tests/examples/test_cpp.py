"""The examples in C++."""

import pytest
from copies import built, need_header, rest_of_line
from rig.commands import run
from rig.process import Process
from rig.skipping import need

pytestmark = pytest.mark.slow


def test_the_chat_tells_who_is_there_and_what_they_say() -> None:
    blue = Process(built("cpp/pool.cpp"), "blue", "0")
    addr = rest_of_line(blue, "+ blue at ")
    green = Process(built("cpp/pool.cpp"), "green", "0", addr)
    blue.says(r"\+ green at .*")
    green.says(r"\+ blue at .*")

    green.send("hello\n/who")
    assert rest_of_line(green, "blue at ") == f"{addr} is alive"
    assert rest_of_line(blue, "green: ") == "hello"
    green.send("/quit")
    blue.says("- green left.*")
    green.finish()
    blue.finish()


def test_grpc_calls_of_any_size_share_the_port_with_gossip() -> None:
    need_header("grpcpp/support/config.h")
    program = built("cpp/grpc/echo.cpp", *run(need("pkg-config"), "--cflags", "--libs", "grpc++").split())
    ada = Process(program, "ada", "0")
    bob = Process(program, "bob", "0", rest_of_line(ada, "+ ada at "))
    ada.says(r"\+ bob at .*")
    bob.says(r"\+ ada at .*")

    for size in [0, 1, 100_000, 1 << 20, 5 << 20, 16 << 20] * 2:
        ada.send(f"bob {size}")
        bob.send(f"ada {size}")
        assert rest_of_line(ada, "bob ") == rest_of_line(bob, "ada ") == f"echoed {size} bytes"
    ada.finish()
    bob.finish()
