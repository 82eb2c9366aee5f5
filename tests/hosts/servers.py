"""Debian's servers, each built with its module of examples/hosts, started and asked in the same way."""

import base64
import contextlib
import os
import re
import shutil
import signal
import socket
from pathlib import Path
from typing import ClassVar

from rig.commands import run
from rig.namespaces import SCRATCH
from rig.paths import LIBRARY, ROOT, TARGET
from rig.pausing import freeze
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import eventually

MODULES = ROOT / "examples/hosts"
NGINX_SOURCE = Path("/usr/share/nginx/src")
Words = list[str | Path]


def ports(pid: int) -> set[int]:
    """The TCP and UDP ports of the sockets that a process has, be they listening or not."""
    inodes = set()
    for fd in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            inodes.add(os.readlink(fd).removeprefix("socket:[").removesuffix("]"))
    rows = [
        line.split()
        for table in ("tcp", "udp")
        for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]
    ]
    return {int(row[1].split(":")[1], 16) for row in rows if row[9] in inodes}


def start(*command: str | Path) -> Process:
    """All that it prints is in its log."""
    return Process(*command, stdout="log")


def key_file(user: str) -> Path:
    """The user's copy of the pool's key. The servers run as different users, so they need one."""
    path = SCRATCH / f"{user}.key"
    if not path.exists():
        path.touch(0o600)
        path.write_bytes(base64.b64encode(bytes(32)) + b"\n")
        shutil.chown(path, user)
    return path


class Member:
    """A node in the cluster, whatever it is in."""

    name: ClassVar[str]

    def messages(self) -> str:
        """What it has heard, as text with more around it."""
        raise NotImplementedError

    def say(self, text: str) -> None:
        raise NotImplementedError

    def stop(self) -> None:
        raise NotImplementedError


class Node(Member):
    """The ordinary one: examples/c/event_loop.c, which prints what it hears and says what it is given."""

    name = "ada"

    def __init__(self, sandbox: Sandbox) -> None:
        program = sandbox.build(ROOT / "examples/c/event_loop.c")
        self.process = start("env", f"KEY_FILE={key_file('root')}", program, self.name, "0")
        eventually(lambda: f"* {self.name} is here" in self.messages(), "the node knows itself")
        self.addr = self.messages().split(" at ")[1].split()[0]

    def messages(self) -> str:
        return self.process.log()

    def say(self, text: str) -> None:
        self.process.send(text)

    def stop(self) -> None:
        self.process.finish()


class Host(Member):
    """A server with a node in it."""

    name: ClassVar[str]
    # The programs and files that must be installed.
    needs: ClassVar[tuple[str, ...]]

    def __init__(self, sandbox: Sandbox, seed: str) -> None:
        raise NotImplementedError

    def members(self) -> str:
        """The members that it knows, as text with more around it."""
        raise NotImplementedError

    def overdo(self) -> None:
        """Sends what is longer than a message may be: an error, and no more."""

    def reload(self) -> None:
        """Does what the server does to its processes while it serves."""
        raise NotImplementedError


class Redis(Host):
    name = "redis"
    needs = ("redis-server", "redis-cli")

    def __init__(self, sandbox: Sandbox, seed: str) -> None:
        self.socket = SCRATCH / "redis.sock"
        module = sandbox.build(MODULES / "redis/gossip.c", "-shared", "-fPIC", name="redis.so")
        settings = ["name", self.name, "bind_addr", "127.0.0.1", "bind_port", "0", "seeds", seed]
        options: Words = ["--port", "0", "--unixsocket", self.socket, "--dir", SCRATCH, "--save", ""]
        self.process = start("redis-server", *options, "--loadmodule", module, *settings, "key_file", key_file("root"))
        eventually(self.socket.exists, "Redis listens")
        self.subscriber = start("redis-cli", "-s", self.socket, "subscribe", "gossip:messages")
        eventually(lambda: "subscribe" in self.messages(), "its client has subscribed")

    def command(self, *words: str) -> str:
        return run("redis-cli", "-s", self.socket, *words)

    def members(self) -> str:
        return self.command("gossip.members")

    def messages(self) -> str:
        return self.subscriber.log()

    def say(self, text: str) -> None:
        assert self.command("gossip.send", text) == "OK\n"

    def overdo(self) -> None:
        assert self.command("gossip.send", "x" * 5000).startswith("ERR ")

    def reload(self) -> None:
        """Writes a snapshot, in a process that stands still whenever it is looked at."""
        port = int(re.findall(r"127.0.0.1:(\d+)", self.members().split(self.name)[1])[0])
        self.command("set", "key", "value")
        self.command("config", "set", "rdb-key-save-delay", "1000000")  # microseconds
        self.command("bgsave")
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        assert len(children) == 1, children
        writer = int(children[0])

        def holds_no_port() -> bool:
            freeze(writer, may_end=True)
            held = ports(writer)
            os.kill(writer, signal.SIGCONT)
            return port not in held

        # It closes its copies before it runs any code of Redis, but redis-cli may return earlier.
        eventually(holds_no_port, "the process of the snapshot has closed the port")
        assert port in ports(self.process.pid), "the port is nowhere"
        eventually(lambda: "rdb_bgsave_in_progress:0" in self.command("info", "persistence"), "the snapshot is written")
        assert "rdb_last_bgsave_status:ok" in self.command("info", "persistence")

    def stop(self) -> None:
        self.command("shutdown", "nosave")
        self.process.finish()


class Nginx(Host):
    name = "nginx"
    needs = ("nginx", "pkg-config", "make", str(NGINX_SOURCE / "configure"))

    def __init__(self, sandbox: Sandbox, seed: str) -> None:
        # The module has no run path. The sandbox restores the variables.
        os.environ["LD_LIBRARY_PATH"] = str(sandbox.library.parent)
        module = self.build()
        folder = SCRATCH
        for page in ("body", "proxy", "fastcgi", "uwsgi", "scgi"):
            (folder / page).mkdir()
        temporary = "".join(f"{page}_temp_path {folder}/{page};" for page in ("proxy", "fastcgi", "uwsgi", "scgi"))
        (folder / "nginx.conf").write_text(
            f"load_module {module}; daemon off; worker_processes 2; user nobody nogroup;"
            f"pid {folder}/nginx.pid; lock_file {folder}/nginx.lock; error_log {folder}/nginx.log notice;"
            "events { worker_connections 64; } http { access_log off;"
            f"client_body_temp_path {folder}/body; {temporary}"
            f"gossip_listen 127.0.0.1:7946; gossip name {self.name}; gossip seeds {seed};"
            f"gossip key_file {key_file('nobody')};"
            f"server {{ listen unix:{folder}/nginx.sock; location = /cluster {{ gossip_page; }} }} }}\n"
        )
        self.command: Words = ["nginx", "-p", folder, "-c", folder / "nginx.conf", "-e", "stderr"]
        run(*self.command, "-t")
        self.process = start(*self.command)
        eventually((folder / "nginx.sock").exists, "nginx listens")

    @staticmethod
    def build() -> Path:
        """nginx's configure takes seconds, so what it found is kept."""
        version = run("nginx", "-v", with_errors=True).split("/")[1].strip()
        kept = TARGET / "hosts"
        folder = kept / f"nginx-{version}"
        kept.mkdir(exist_ok=True)
        (kept / "gossip.pc").write_text(
            f"Name: gossip\nDescription: under test\nVersion: 0\nCflags: -I{ROOT}/include\nLibs: -L{LIBRARY.parent} -lgossip\n"
        )
        variables = os.environ | {"PKG_CONFIG_PATH": str(kept)}
        if not (folder / "Makefile").exists():
            module = f"--add-dynamic-module={MODULES}/nginx"
            run("./configure", "--with-compat", f"--builddir={folder}", module, cwd=NGINX_SOURCE, env=variables)
        run("make", "-f", folder / "Makefile", "modules", cwd=NGINX_SOURCE, env=variables)
        return folder / "ngx_http_gossip_module.so"

    def page(self) -> str:
        """As a browser gets it, over a Unix socket."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(SCRATCH / "nginx.sock"))
            connection.sendall(b"GET /cluster HTTP/1.0\r\n\r\n")
            with connection.makefile("rb") as answer:
                head, _, body = answer.read().decode(errors="replace").partition("\r\n\r\n")
        assert head.startswith("HTTP/1.1 200 "), head
        return body

    members = messages = page

    def worker(self) -> int:
        """The process that has the node."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        for child in children:
            # An old worker may end meanwhile.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if len(list(Path(f"/proc/{child}/task").iterdir())) > 1:
                    return int(child)
        return 0

    def reload(self) -> None:
        before = self.worker()
        assert Path(f"/proc/{before}").stat().st_uid != 0, "the node runs as root"
        # Without its seeds, the next worker asks the members that the last one knew.
        config = SCRATCH / "nginx.conf"
        config.write_text(re.sub(r"gossip seeds [^;]+;", "", config.read_text()))
        run(*self.command, "-s", "reload")
        eventually(lambda: self.worker() not in (0, before), "the next worker has the node")

    def stop(self) -> None:
        run(*self.command, "-s", "quit")
        self.process.finish()


class PostgreSQL(Host):
    name = "postgresql"
    needs = ("psql", "pg_config", "setpriv", "/usr/include/postgresql/*/server/postgres.h")

    def __init__(self, sandbox: Sandbox, seed: str) -> None:
        self.data = SCRATCH / "postgresql"
        self.data.mkdir()
        # PostgreSQL doesn't start as root.
        shutil.chown(self.data, "postgres", "postgres")
        user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        flags = ["-Wno-unused-parameter", "-shared", "-fPIC", f"-I{run('pg_config', '--includedir-server').strip()}"]
        sandbox.build(MODULES / "postgresql/gossip.c", *flags, name="gossip.so")
        programs = Path(run("pg_config", "--bindir").strip())
        options = ["-N", "-A", "trust", "-U", "postgres", "-E", "UTF8", "--locale=C"]
        run(*user, programs / "initdb", "-D", self.data / "data", *options)
        settings = {
            "dynamic_library_path": f"{SCRATCH}:$libdir",
            "shared_preload_libraries": "gossip",
            "listen_addresses": "",
            "unix_socket_directories": self.data,
            "fsync": "off",
            # A killed server would leave its segments in /dev/shm.
            "dynamic_shared_memory_type": "sysv",
            "gossip.name": self.name,
            "gossip.bind_addr": "127.0.0.1",
            "gossip.bind_port": "0",
            "gossip.seeds": seed,
            "gossip.key_file": key_file("postgres"),
        }
        with (self.data / "data/postgresql.conf").open("a") as file:
            file.writelines(f"{key} = '{value}'\n" for key, value in settings.items())
        self.process = start(*user, programs / "postgres", "-D", self.data / "data")
        eventually(lambda: self.query("SELECT to_regclass('gossip.outbox')", check=False), "PostgreSQL has its tables")

    def query(self, statement: str, check: bool = True) -> str:
        return run("psql", "-h", self.data, "-U", "postgres", "-XAtc", statement, "postgres", check=check).strip()

    def members(self) -> str:
        return self.query("SELECT * FROM gossip.members")

    def messages(self) -> str:
        return self.query("SELECT message FROM gossip.inbox")

    def say(self, text: str) -> None:
        self.query(f"INSERT INTO gossip.outbox VALUES ('{text}')")

    def overdo(self) -> None:
        self.say("x" * 5000)
        eventually(
            lambda: "WARNING:  gossip: broadcast is 5000" in self.process.log(),
            "PostgreSQL refuses a long message",
        )
        # More than it sends in one transaction.
        self.query("INSERT INTO gossip.outbox SELECT 'one of many' FROM generate_series(1, 200)")
        eventually(lambda: self.query("SELECT count(*) FROM gossip.outbox") == "0", "PostgreSQL has sent them all")

    def reload(self) -> None:
        self.query("ALTER SYSTEM SET gossip.meta = 'role=database'")
        self.query("SELECT pg_reload_conf()")
        eventually(lambda: "role=database" in self.members(), "PostgreSQL announces its new metadata")

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)  # the fast shutdown
        self.process.finish()
