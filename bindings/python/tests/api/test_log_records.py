"""Every record has the documented attributes, and its message is one printable line."""

import contextlib
import logging
import re
from typing import Any
from unittest import mock

import gossip
import pytest
from conftest import MakeNode
from gossip._base.log_records import get_logger
from support import DEADLINE, PACKAGE, config, eventually, pool_config

FORMAT = logging.Formatter("%(node)s|%(pool_id)s|%(event)s|%(fields)s|%(message)s")


class Broken(gossip.Delegate):
    def notify_msg(self, message: gossip.Message) -> None:
        raise ValueError("bug")


def line_with(text: str, caplog: pytest.LogCaptureFixture) -> str:
    eventually(lambda: any(text in message for message in caplog.messages))
    return next(FORMAT.formatMessage(record) for record in caplog.records if text in record.message)


def test_errors_of_hooks_and_handlers(make_node: MakeNode, caplog: pytest.LogCaptureFixture) -> None:
    pool = make_node("ada").register_pool(pool_config(7), Broken())
    pool.serve("work", lambda request: bytes(-1))
    pool.send_reliable("ada", b"", timeout=DEADLINE)
    with contextlib.suppress(gossip.RequestError):
        pool.call("work", b"", timeout=DEADLINE)

    assert line_with("notify_msg", caplog).startswith("ada|7|a hook raised an exception|hook='notify_msg'|")
    assert line_with("the handler of topic", caplog).count("|") == 4


def test_a_name_or_an_error_cannot_forge_a_line(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "gossip")
    failure = OSError("one\ntwo \x1b[2J \udcff 100%s")
    with mock.patch.object(gossip.Gossip, "leave", side_effect=failure), gossip.Gossip(config("a\nb\u202e")):
        pass

    assert line_with("could not leave", caplog).endswith(r"one\ntwo \x1b[2J \udcff 100%s")
    for text in ("could not leave", "node started"):
        line = line_with(text, caplog)
        assert line.isprintable() and line.startswith(r"a\nb\u202e|None|")


def test_a_record_factory_may_set_the_attributes(make_node: MakeNode, caplog: pytest.LogCaptureFixture) -> None:
    before = logging.getLogRecordFactory()

    def factory(*args: Any, **keywords: Any) -> logging.LogRecord:
        record = before(*args, **keywords)
        record.node = "-"
        return record

    logging.setLogRecordFactory(factory)
    try:
        make_node("ada").register_pool(pool_config(), Broken()).send_reliable("ada", b"", timeout=DEADLINE)
        assert line_with("notify_msg", caplog).startswith("ada|")
    finally:
        logging.setLogRecordFactory(before)


def test_every_logger_completes_its_records(make_node: MakeNode, caplog: pytest.LogCaptureFixture) -> None:
    make_node("ada")
    sources = "".join(file.read_text() for file in (PACKAGE / "src").rglob("*.py"))
    plain = [logging.getLogger(name) for name in re.findall(r'logging\.getLogger\(f?"(.*?)"\)', sources)]

    for logger in (*plain, get_logger("gossip.aio")):
        caplog.clear()
        logger.warning("from %s", "a\rb")
        assert line_with("from a", caplog) == r"None|None|from %s||from a\rb", logger
