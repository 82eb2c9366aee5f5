"""Calls hooks, and decides what their results and exceptions mean. Threads, asyncio and the simulator all use it."""

from typing import Any
lazy from logging import ERROR, WARNING

from .._base.tally import Tally
from .._values.events import KINDS, RawEvent, event, fields
from .._values.types import Member
from ..errors import Rejected
from .delegate import Delegate
lazy from .._base.log_records import log
lazy from .._process.node_logs import delegates

__all__ = ["HookCaller"]

_VERDICTS = ("notify_alive", "notify_merge")

_REASON_MAX = 4096
"""More characters of a reason than the core keeps."""

_EVENT_HOOKS = ("notify_msg", "notify_entry", "merge_remote_state_from")
"""Hooks whose argument is the event itself."""


class HookCaller:
    """Calls the `hooks` that a pool's delegate overrides."""

    def __init__(self, pool_id: int, delegate: object, hooks: list[str], node: str) -> None:
        self._node = node
        self.pool_id: int = pool_id
        self.hooks: list[str] = hooks
        self.errors: Tally = Tally()
        self._delegate = delegate

    def call(self, call: RawEvent) -> None:
        """Calls a hook that is a plain function."""
        try:
            if not self.is_expired(call):
                self.finish(call, self.begin(call))
        # SystemExit too: it would silently end the thread, and with it all hooks.
        except BaseException as error:
            self.fail(call, error)

    def is_expired(self, call: RawEvent) -> bool:
        """Whether this is a question for which the pool has already used the default."""
        return call[3] is not None and call[3].time_left() <= 0

    def begin(self, call: RawEvent) -> Any:
        """Calls the hook, and returns its result, which may be a coroutine."""
        hook, _, args, _ = call
        if hook == "merge_remote_state" and hook not in self.hooks:
            hook = "merge_remote_state_from"
        elif hook == "notify_overflow" and hook not in self.hooks:
            text = f"{args[0]} events were dropped because the hooks are too slow; raise message_queue_depth"
            return self.log("events dropped", text, count=args[0])
        method = getattr(self._delegate, hook)
        return method(event(call)) if hook in _EVENT_HOOKS else method(*_arguments(hook, args))

    def finish(self, call: RawEvent, reply: Any) -> None:
        """Answers a question with the hook's result. Raises `TypeError` if that isn't a valid answer."""
        hook, _, _, answer = call
        if answer is None:
            return
        match hook, reply:
            case "local_state", None:
                answer.refuse("the hook returned no state")
            case "local_state", _:
                answer.state(reply)
            case ("allow_tcp_ping", True) | ("notify_alive" | "notify_merge", None):
                answer.admit()
            case "allow_tcp_ping", False:
                answer.refuse("no tcp ping")
            case _ if hook in _VERDICTS:
                # A hook that returns False means no, so this must never count as yes.
                raise TypeError(f"{hook} must return None or raise Rejected, not return {reply!r}")
            case _:
                raise TypeError(f"{hook} must not return {reply!r}")

    def fail(self, call: RawEvent, error: BaseException) -> None:
        """Handles an exception of the hook."""
        hook, _, _, answer = call
        if answer is not None and isinstance(error, Rejected):
            # The reason may quote a member's name, which need not be valid UTF-8.
            answer.refuse(str(error)[:_REASON_MAX].encode(errors="backslashreplace").decode())
            return
        self.errors.add()
        try:
            self.report(call, error)
        finally:
            # A dropped answer gives the default too, but a traceback can keep it until the timeout.
            if answer is not None and hook == "allow_tcp_ping":
                answer.admit()
            elif answer is not None:
                answer.refuse(f"{hook} raised {type(error).__name__}")

    def report(self, call: RawEvent, error: BaseException) -> None:
        """Logs an exception of the hook."""
        self.log("a hook raised an exception", f"{call[0]} raised an exception", error, hook=call[0])

    def log(self, name: str, text: str, error: BaseException | None = None, **about: object) -> None:
        """Logs an exception of the program's code in this pool, or else a warning. `name` is a constant."""
        level, text = WARNING if error is None else ERROR, f"pool {self.pool_id}: {text}"
        log(delegates, level, name, text, node=self._node, pool_id=self.pool_id, error=error, **about)


def _arguments(hook: str, args: tuple[Any, ...]) -> tuple[Any, ...]:
    if hook == "notify_alive":
        return (Member._from_core(args[0]),)
    if hook == "notify_merge":
        return (Member._all_from_core(args[0]),)
    if hook == "notify_overflow" or hook not in KINDS:
        return args
    # A hook keeps its parameters when its event gets more fields.
    parameters = getattr(Delegate, hook).__code__.co_argcount - 1
    return tuple(fields(hook, args[:parameters]).values())
