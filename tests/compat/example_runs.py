"""How each example of the last release is run. A release adds its new examples here."""

# The examples run in a network of their own, where a node has this port.
SEED_PORT = 7000

_SERVICE = "KEY_FILE=../key NODE_ADDR=127.0.0.1 NODE_NAME=ada NODE_PORT={0} SEEDS=127.0.0.1:{0} ."
_URL = r"http://127\.0\.0\.1:\d+/?"
_STARTED = ".*Application startup complete.*"

# The command, in which `.` stands for the example, and a line that it must print. An example without such a line must
# end with the status 0, at the end of its input.
RUNS = {
    "c/call.c": (".", ""),
    "c/chat.c": (". ada 0", ""),
    "c/connect_calls.c": (". serve", "serving"),
    "c/connect_map.c": (". put colour red", ""),
    "c/connect_members.c": (". web", "members: .*"),
    "c/connect_pubsub.c": (". subscribe room:", "subscribed"),
    "c/daemon.c": (". 0", "up: .*"),
    "c/epoll.c": (".", "ready"),
    "c/event_loop.c": (". ada 0", ""),
    "c/hello.c": (". ada 0", ""),
    "c/http_server.c": (". 0", "serving HTTP"),
    "c/key_rotation.c": (".", ""),
    "c/map.c": (". ada http://ada", ""),
    "c/prefork.c": (".", ""),
    "c/publish.c": (". room:42 hello", ""),
    "c/rejoin.c": (". ada 7001 127.0.0.1:7001,127.0.0.1:7002", r"\+ ada"),
    "c/service.c": (_SERVICE.format(7003), "ada listens on .*"),
    "c/sharded_cache.c": (". ada", r".*127\.0\.0\.1:\d+"),
    "cpp/grpc/echo.cpp": (". ada 0", r"\+ ada at .*"),
    "cpp/map.cpp": (". http://ada", ""),
    "cpp/one_port.cpp": (". ada 0", _URL),
    "cpp/pool.cpp": (". ada 0", ""),
    "cpp/rejoin.cpp": (". ada 7004 127.0.0.1:7004,127.0.0.1:7005", r"\+ ada"),
    "cpp/sharded_cache.cpp": (". ada", "at .*"),
    # It is only compiled, because it prints nothing.
    "cpp/traced_checkout.cpp": ("", ""),
    "python/chat.py": ("python -m uvicorn chat:app --port 0", _STARTED),
    "python/hello.py": (". ada", "ada is here"),
    "python/key_rotation.py": (".", ""),
    "python/rate_limiter.py": (". ada", _URL),
    "python/rejoin.py": (". ada 7006 127.0.0.1:7006 127.0.0.1:7007", r"\+ ada"),
    "python/rooms.py": ("python -m uvicorn rooms:app --port 0", _STARTED),
    "python/serf_member.py": (". ada", ".* knows 1 members"),
    "python/service.py": (_SERVICE.format(7008), ".*ada listens on .*"),
    "python/sharded_cache.py": (". ada", "at .*"),
    "python/shared_cache.py": (". cache.db ada", _URL),
    "python/test_my_service.py": ("python -m pytest -q -c /dev/null -p no:cacheprovider test_my_service.py", ""),
    "python/traced_shop.py": (".", "at .*"),
    "python/why.py": (f". 127.0.0.1:{SEED_PORT}", "watching 2 members"),
    "rust/async_futures.rs": (".", ""),
    "rust/axum_service.rs": (". ada 127.0.0.1:0", ".*ada.*"),
    "rust/hello.rs": (". ada 0", "ada .*"),
    "rust/map.rs": (".", ""),
    "rust/requests.rs": (".", ""),
}
# These are tests, and not programs.
NOT_RUN = {"rust/grpc.rs", "rust/run.rs"}
