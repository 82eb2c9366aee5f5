"""The package's loggers. Each of their records is one printable line, and has the attributes that the manual lists."""

import logging
import re
import threading
import traceback
from collections.abc import Callable
from typing import Any

__all__ = ["get_logger", "log", "log_safely"]

_UNFIT = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
"""The characters that the core escapes too, and surrogates, which a handler can't encode."""


def get_logger(name: str) -> logging.Logger:
    """The logger of this name, which completes every record that is logged to it."""
    logger = logging.getLogger(name)
    if _complete not in logger.filters:
        # First, because the program's filters may read the attributes.
        logger.filters.insert(0, _complete)
    return logger


def _complete(record: logging.LogRecord) -> bool:
    attributes = vars(record)
    attributes.update(attributes.pop("_gossip", {}))
    for name, default in (("node", None), ("pool_id", None), ("event", str(record.msg)), ("fields", "")):
        value = attributes.get(name, default)
        attributes[name] = _printable(value) if isinstance(value, str) else value
    try:
        text = record.getMessage()
    except Exception:
        # The handler reports it.
        return True
    if _UNFIT.search(text):
        record.msg, record.args = _printable(text), ()
    return True


def _printable(text: str) -> str:
    return _UNFIT.sub(lambda found: found[0].encode("unicode_escape").decode(), text)


def log(
    logger: logging.Logger,
    level: int,
    event: str,
    text: str,
    *,
    node: str | None = None,
    pool_id: int | None = None,
    error: BaseException | None = None,
    **fields: object,
) -> None:
    """Logs `text` to a logger from `get_logger`, with the traceback of `error`. `event` is a constant."""
    listed = " ".join(f"{name}={value!r}" for name, value in fields.items())
    # Under one name, because `logging` refuses extras that the program's record factory has set.
    extra = {"_gossip": {"node": node, "pool_id": pool_id, "event": event, "fields": listed}}
    log_safely(lambda: logger.log(level, text, exc_info=error, extra=extra, stacklevel=4))


def log_safely(write: Callable[..., object], *args: Any) -> None:
    """Calls a logging function, and survives filters and handlers that raise exceptions."""
    try:
        write(*args)
    except BaseException as error:
        # In another thread, `sys.exit` would silently end that thread, and with it all logging or all hooks.
        if not isinstance(error, Exception) and threading.current_thread() is threading.main_thread():
            raise
        if logging.raiseExceptions and not isinstance(error, SystemExit):
            traceback.print_exc()
