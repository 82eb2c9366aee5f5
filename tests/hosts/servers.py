"""Debian's servers, each built with its module of examples/hosts, started and asked in the same way."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

ROOT = Path(__file__).resolve().parents[2]
MODULES = ROOT / "examples/hosts"
NGINX_SOURCE = Path("/usr/share/nginx/src")
Words = list[str | Path]
PATIENCE = 60.0  # seconds until something that should happen has, on a busy machine
CC = os.environ.get("CC", "cc")


def run(*command: str | Path, **more: object) -> str:
    """What a command prints; it must end well."""
    words = [str(word) for word in command]
    options = {"text": True, "errors": "replace", "timeout": 120, **more}
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, **options)  # type: ignore[call-overload]
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(words)} ended with {done.returncode}\n{done.stdout}")
    return str(done.stdout)


def until(what: str, happened: Callable[[], object]) -> None:
    """Waits, and fails with what did not happen."""
    deadline = time.monotonic() + PATIENCE
    while not happened():
        if time.monotonic() > deadline:
            raise AssertionError(f"{PATIENCE:.0f} s were not enough until {what}")
        time.sleep(0.05)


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


class Work(contextlib.ExitStack):
    """The temporary folder; what was started ends with it."""

    def __init__(self, library: Path) -> None:
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="gossip-hosts-")))
        self.push(self.tell)
        self.folder.chmod(0o755)  # servers that give up root read here
        self.kept = library.resolve().parent / "hosts"  # for what takes long to make
        self.kept.mkdir(exist_ok=True)
        soname = re.search(r"SONAME.*\[(.*)\]", run("readelf", "--dynamic", library / "libgossip.so"))
        assert soname
        shutil.copy(library / "libgossip.so", self.folder / soname[1])
        os.environ["LD_LIBRARY_PATH"] = str(self.folder)
        (self.kept / "gossip.pc").write_text(
            f"Name: gossip\nDescription: under test\nVersion: 0\nCflags: -I{ROOT}/include\nLibs: -L{library.resolve()} -lgossip\n"
        )
        os.environ["PKG_CONFIG_PATH"] = str(self.kept)

    def tell(self, kind: object, failure: object, trace: object) -> None:
        """After a failure, what the servers said last."""
        for log in self.folder.glob("*.log") if failure else ():
            print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-25:], sep="\n")

    def build(self, source: Path, result: Path, *flags: str) -> None:
        """With the commands that the examples name."""
        library = run("pkg-config", "--cflags", "--libs", "gossip").split()
        run(CC, "-Wall", "-Wextra", "-Werror", *flags, source, "-o", result, *library)

    def start(self, name: str, *command: str | Path, **more: object) -> subprocess.Popen[str]:
        """A process whose output is in `name`.log, and that is ended in the end."""
        with (self.folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen(
                [str(word) for word in command], stdout=log, stderr=log, text=True, errors="surrogateescape", **more
            )  # type: ignore[call-overload]
        self.callback(process.wait, PATIENCE)
        self.callback(process.terminate)
        return process  # type: ignore[no-any-return]

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text(errors="replace")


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

    def __init__(self, work: Work) -> None:
        self.work = work
        work.build(ROOT / "examples/c/event_loop.c", work.folder / "node")
        self.process = work.start(self.name, work.folder / "node", self.name, "0", stdin=subprocess.PIPE)
        until("the node knows itself", lambda: f"* {self.name} is here" in self.messages())
        self.addr = self.messages().split(" at ")[1].split()[0]

    def messages(self) -> str:
        return self.work.log(self.name)

    def say(self, text: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(f"{text}\n")
        self.process.stdin.flush()

    def stop(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        assert self.process.wait(PATIENCE) == 0, "the node did not end well"


class Host(Member):
    """A server with a node in it."""

    name: ClassVar[str]
    packages: ClassVar[str]  # of Debian
    speaks = True  # whether messages can be sent from it

    def __init__(self, work: Work, seed: str) -> None:
        self.work = work

    @classmethod
    def lacks(cls) -> str | None:
        """What is not installed."""
        raise NotImplementedError

    def members(self) -> str:
        """The members that it knows, as text with more around it."""
        raise NotImplementedError

    def overdo(self) -> None:
        """Sends what is longer than a message may be: an error, and no more."""

    def reload(self) -> str:
        """Does what the server does to its processes while it serves, and says what was seen."""
        raise NotImplementedError


def missing(*programs: str) -> str | None:
    return next((program for program in programs if not shutil.which(program)), None)


class Redis(Host):
    name = "redis"
    packages = "redis-server"

    @classmethod
    def lacks(cls) -> str | None:
        return missing("redis-server", "redis-cli")

    def __init__(self, work: Work, seed: str) -> None:
        super().__init__(work, seed)
        self.socket = work.folder / "redis.sock"
        work.build(MODULES / "redis/gossip.c", work.folder / "redis.so", "-shared", "-fPIC")
        module: Words = [
            work.folder / "redis.so",
            "name",
            self.name,
            "bind_addr",
            "127.0.0.1",
            "bind_port",
            "0",
            "seeds",
            seed,
        ]
        server: Words = [
            "redis-server",
            "--port",
            "0",
            "--unixsocket",
            self.socket,
            "--dir",
            work.folder,
            "--save",
            "",
            "--loadmodule",
        ]
        self.process = work.start("redis-server", *server, *module)
        until("Redis listens", self.socket.exists)
        work.start(self.name, "redis-cli", "-s", self.socket, "subscribe", "gossip:messages")
        until("its client has subscribed", lambda: "subscribe" in self.messages())

    def command(self, *words: str) -> str:
        return run("redis-cli", "-s", self.socket, *words)

    def members(self) -> str:
        return self.command("gossip.members")

    def messages(self) -> str:
        return self.work.log(self.name)

    def say(self, text: str) -> None:
        assert self.command("gossip.send", text) == "OK\n"

    def overdo(self) -> None:
        assert self.command("gossip.send", "x" * 5000).startswith("ERR ")

    def reload(self) -> str:
        """Writes a snapshot, in a process that stands still whenever it is looked at."""
        port = int(re.findall(r"127.0.0.1:(\d+)", self.members().split(self.name)[1])[0])
        self.command("set", "key", "value")
        self.command("config", "set", "rdb-key-save-delay", "1000000")  # microseconds
        self.command("bgsave")
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        assert len(children) == 1, children
        writer = int(children[0])

        def holds_no_port() -> bool:
            os.kill(writer, signal.SIGSTOP)
            held = ports(writer)
            os.kill(writer, signal.SIGCONT)
            return port not in held

        # It closes its copies before it runs any code of Redis, but redis-cli may return earlier.
        until("the process of the snapshot has closed the port", holds_no_port)
        assert port in ports(self.process.pid), "the port is nowhere"
        until("the snapshot is written", lambda: "rdb_bgsave_in_progress:0" in self.command("info", "persistence"))
        assert "rdb_last_bgsave_status:ok" in self.command("info", "persistence")
        return "redis writes a snapshot in a process without the port"

    def stop(self) -> None:
        self.command("shutdown", "nosave")
        assert self.process.wait(PATIENCE) == 0, self.work.log("redis-server")


class Nginx(Host):
    name = "nginx"
    packages = "nginx nginx-dev"
    speaks = False

    @classmethod
    def lacks(cls) -> str | None:
        return missing("nginx") or (None if (NGINX_SOURCE / "configure").exists() else "nginx-dev")

    def __init__(self, work: Work, seed: str) -> None:
        super().__init__(work, seed)
        module = self.build(work.kept)
        with socket.socket() as free:
            # No other test takes the port on this address.
            free.bind(("127.0.0.38", 0))
            host, port = free.getsockname()
        folder = work.folder
        for page in ("body", "proxy", "fastcgi", "uwsgi", "scgi"):
            (folder / page).mkdir()
        temporary = "".join(f"{page}_temp_path {folder}/{page};" for page in ("proxy", "fastcgi", "uwsgi", "scgi"))
        (folder / "nginx.conf").write_text(
            f"load_module {module}; daemon off; worker_processes 2; user nobody nogroup;"
            f"pid {folder}/nginx.pid; lock_file {folder}/nginx.lock; error_log {folder}/nginx.log notice;"
            "events { worker_connections 64; } http { access_log off;"
            f"client_body_temp_path {folder}/body; {temporary}"
            f"gossip_listen {host}:{port}; gossip name {self.name}; gossip seeds {seed};"
            f"server {{ listen unix:{folder}/nginx.sock; location = /cluster {{ gossip_page; }} }} }}\n"
        )
        self.command: Words = ["nginx", "-p", folder, "-c", folder / "nginx.conf", "-e", "stderr"]
        run(*self.command, "-t")
        self.process = work.start("nginx-server", *self.command)
        until("nginx listens", (folder / "nginx.sock").exists)

    @staticmethod
    def build(kept: Path) -> Path:
        """nginx's configure takes seconds, so what it found is kept."""
        version = run("nginx", "-v").split("/")[1].strip()
        folder = kept / f"nginx-{version}"
        if not (folder / "Makefile").exists():
            module = f"--add-dynamic-module={MODULES}/nginx"
            run("./configure", "--with-compat", f"--builddir={folder}", module, cwd=NGINX_SOURCE)
        run("make", "-f", folder / "Makefile", "modules", cwd=NGINX_SOURCE)
        return folder / "ngx_http_gossip_module.so"

    def page(self) -> str:
        """As a browser gets it, over a Unix socket."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(self.work.folder / "nginx.sock"))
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

    def reload(self) -> str:
        before = self.worker()
        if os.geteuid() == 0:
            assert Path(f"/proc/{before}").stat().st_uid != 0, "the node runs as root"
        # Without its seeds, the next worker asks the members that the last one knew.
        config = self.work.folder / "nginx.conf"
        config.write_text(re.sub(r"gossip seeds [^;]+;", "", config.read_text()))
        run(*self.command, "-s", "reload")
        until("the next worker has the node", lambda: self.worker() not in (0, before))
        return "nginx hands its node to the next worker"

    def stop(self) -> None:
        run(*self.command, "-s", "quit")
        assert self.process.wait(PATIENCE) == 0, self.work.log("nginx-server")


class PostgreSQL(Host):
    name = "postgresql"
    packages = "postgresql postgresql-server-dev-all"

    @classmethod
    def lacks(cls) -> str | None:
        if lack := missing("pg_config", "psql"):
            return lack
        header = Path(run("pg_config", "--includedir-server").strip(), "postgres.h")
        return None if header.exists() else "postgresql-server-dev-all"

    def __init__(self, work: Work, seed: str) -> None:
        super().__init__(work, seed)
        self.user: Words = []
        self.data = work.folder / "postgresql"
        self.data.mkdir()
        if os.geteuid() == 0:  # as which PostgreSQL does not start
            shutil.chown(self.data, "postgres", "postgres")
            self.user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
        headers = run("pg_config", "--includedir-server").strip()
        work.build(
            MODULES / "postgresql/gossip.c",
            work.folder / "gossip.so",
            "-Wno-unused-parameter",
            "-shared",
            "-fPIC",
            f"-I{headers}",
        )
        programs = Path(run("pg_config", "--bindir").strip())
        run(
            *self.user,
            programs / "initdb",
            "-D",
            self.data / "data",
            "-N",
            "-A",
            "trust",
            "-U",
            "postgres",
            "-E",
            "UTF8",
            "--locale=C",
            cwd="/",
        )
        settings = {
            "dynamic_library_path": f"{work.folder}:$libdir",
            "shared_preload_libraries": "gossip",
            "listen_addresses": "",
            "unix_socket_directories": self.data,
            "fsync": "off",
            "gossip.name": self.name,
            "gossip.bind_addr": "127.0.0.1",
            "gossip.bind_port": "0",
            "gossip.seeds": seed,
        }
        with (self.data / "data/postgresql.conf").open("a") as file:
            file.writelines(f"{key} = '{value}'\n" for key, value in settings.items())
        self.process = work.start(
            "postgres-server", *self.user, programs / "postgres", "-D", self.data / "data", cwd="/"
        )
        until("PostgreSQL has its tables", lambda: self.query("SELECT to_regclass('gossip.outbox')", check=False))

    def query(self, statement: str, check: bool = True) -> str:
        command = ["psql", "-h", str(self.data), "-U", "postgres", "-XAtc", statement, "postgres"]
        done = subprocess.run(command, capture_output=True, text=True, check=check)
        return done.stdout.strip()

    def members(self) -> str:
        return self.query("SELECT * FROM gossip.members")

    def messages(self) -> str:
        return self.query("SELECT message FROM gossip.inbox")

    def say(self, text: str) -> None:
        self.query(f"INSERT INTO gossip.outbox VALUES ('{text}')")

    def overdo(self) -> None:
        self.say("x" * 5000)
        until(
            "PostgreSQL refuses a long message",
            lambda: "WARNING:  gossip: broadcast is 5000" in self.work.log("postgres-server"),
        )
        # More than it sends in one transaction.
        self.query("INSERT INTO gossip.outbox SELECT 'one of many' FROM generate_series(1, 200)")
        until("PostgreSQL has sent them all", lambda: self.query("SELECT count(*) FROM gossip.outbox") == "0")

    def reload(self) -> str:
        self.query("ALTER SYSTEM SET gossip.meta = 'role=database'")
        self.query("SELECT pg_reload_conf()")
        until("PostgreSQL announces its new metadata", lambda: "role=database" in self.members())
        return "postgresql announces new metadata after a reload"

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)  # the fast shutdown
        assert self.process.wait(PATIENCE) == 0, self.work.log("postgres-server")
