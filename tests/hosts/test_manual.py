"""The code of docs/integrations/embedding.md does what the page says. `python3 tests/run.py readme` plays its first program."""

import os
import re
import signal

import pytest
from rig.commands import run
from rig.namespaces import SCRATCH
from rig.paths import ROOT
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import eventually

PAGE = (ROOT / "docs/integrations/embedding.md").read_text(encoding="utf-8")
OUTLINE, *FRAGMENTS = re.findall(r"```c\n(.*?)```", PAGE, re.DOTALL)
PRELUDE = r"""
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static void send_response(uint64_t client, int status, const void *text, size_t len)
{
    printf("%d for %d\n%.*s", status, (int)client, (int)len, (const char *)text);
}
"""


def start(sandbox: Sandbox, body: str) -> Process:
    """Runs the page's functions, with this body of `main`."""
    module, _, _ = OUTLINE.partition("int main(")
    main = f"int main(void) {{ setvbuf(stdout, NULL, _IOLBF, 0); {body} }}\n"
    source = SCRATCH / f"manual{len(sandbox.processes)}.c"
    source.write_text("\n".join([module, PRELUDE, *FRAGMENTS, main]), encoding="utf-8")
    return Process(sandbox.build(source, "-Wno-unused-function"))


def test_the_outline_runs(sandbox: Sandbox) -> None:
    source = SCRATCH / "outline.c"
    source.write_text(OUTLINE, encoding="utf-8")
    assert run(sandbox.build(source), stdin="hello\n") == "started\nmembers: 1\n"


def test_atexit_leaves_but_not_in_a_forked_child(sandbox: Sandbox) -> None:
    process = start(
        sandbox,
        """
        const char *logged[] = {"log_level", "info", NULL};
        if (module_start_with_atexit(logged) != 0) return 1;
        if (fork() == 0) exit(0);
        int status;
        if (wait(&status) < 0 || status != 0) return 2;
        module_handle_request();
        """,
    )

    assert process.finish() == "members: 1\n"
    assert len(re.findall(r"\bleft\b", process.log())) == 1


@pytest.mark.parametrize(("min_hosts", "is_ready"), [("1", 1), ("2", 0)])
def test_a_start_during_an_outage(sandbox: Sandbox, min_hosts: str, is_ready: int) -> None:
    os.environ.update(GOSSIP_SEEDS="127.0.0.1,127.0.0.2", GOSSIP_BIND="127.0.0.1", GOSSIP_MIN_HOSTS=min_hosts)
    process = start(
        sandbox,
        """
        const char *quick[] = {"map_file", "shop.map", "ready_timeout", "1s", NULL};
        if (gossip_connect("shop", quick, NULL, 0, &pool, NULL) != GOSSIP_OK) return 1;
        char value[8];
        while (getchar() != EOF)
            printf("%d\\n", gossip_pool_get(pool, "tea", value, sizeof value, NULL, NULL) != GOSSIP_ERR_AGAIN);
        module_exit();
        """,
    )

    def reports() -> int:
        process.send("")
        return int(process.line())

    eventually(lambda: reports() == is_ready, "it reports its readiness")
    process.finish()


def test_a_scrape_arrives_in_the_queue(sandbox: Sandbox) -> None:
    process = start(
        sandbox,
        """
        gossip_queue_t *queue;
        gossip_event_t *result;
        if (module_start(NULL) != 0 || gossip_queue_new(1, 1, &queue) != GOSSIP_OK) return 1;
        begin_scrape(queue, 7);
        if (gossip_queue_poll(queue, -1, &result) != GOSSIP_OK) return 2;
        finish_scrape(result);
        module_exit();
        """,
    )

    assert process.line() == "200 for 7"
    assert "\ngossip_pool_ready{" in process.finish()


def test_a_signal_cancels_a_call(sandbox: Sandbox) -> None:
    process = start(
        sandbox,
        """
        gossip_event_t *reply;
        signal(SIGINT, SIG_IGN);
        if (module_start(NULL) != 0) return 1;
        puts("connected");
        gossip_status_t status = call_until_cancelled(&reply);
        module_exit();
        return status != GOSSIP_ERR_CANCELLED;
        """,
    )
    process.says("connected")

    def handles_sigint() -> bool:
        with open(f"/proc/{process.pid}/status") as status:
            return bool(int(re.findall(r"SigCgt:\t(\w+)", status.read())[0], 16) & 1 << signal.SIGINT - 1)

    eventually(handles_sigint, "it has its handler")
    process.send_signal(signal.SIGINT)

    process.finish()


@pytest.mark.needs("luajit")
def test_the_script_for_luajit(sandbox: Sandbox) -> None:
    (script,) = re.findall(
        r"```lua\n(.*?)```", (ROOT / "docs/languages/other-languages.md").read_text(encoding="utf-8"), re.DOTALL
    )
    (SCRATCH / "libgossip.so").symlink_to(sandbox.library)
    os.environ["LD_LIBRARY_PATH"] = str(SCRATCH)

    assert run("luajit", "-", stdin=script.replace("/usr/local/include", f"{ROOT}/include")) == "3.50\n"
