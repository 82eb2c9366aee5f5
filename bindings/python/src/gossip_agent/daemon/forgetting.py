"""`gossip forget`, which needs a flag if it would let a start do without the writes of an absent host."""

import asyncio
import time
from contextlib import suppress
from typing import Any

from gossip import Pool, UnknownMemberError

from ..binding import accept_loss, awaited_hosts, is_spreading_roll, why_not_ready
from ..dashboard.http import HttpError
from ..state import View, host_in
from .fields import text_field

__all__ = ["forget"]

SPREADING_WAIT = 5.0
"""The time for telling the members, in seconds."""

Host = tuple[str, str | None]


async def forget(view: View, pool: Pool, body: dict[str, Any]) -> dict[str, Any]:
    """Forgets the member or host `to`. With `accept_loss`, it ends the wait for all absent hosts, and needs no `to`."""
    accepts = body.get("accept_loss") is True
    target = None if accepts and body.get("to") is None else text_field(body, "to")
    awaited = await asyncio.to_thread(awaited_hosts, pool) or []
    meant = [host for host in awaited if target is None or _is_meant(target, host)]
    if not accepts:
        if meant:
            raise HttpError(
                409,
                f"a start waits for {_listed(meant)}, which may have newer writes; "
                "to start without them, repeat the command with --accept-loss",
            )
        await view.forget(pool.id, text_field(body, "to"))
        await _has_spread(pool)
        return {"pool": pool.id, "to": target}
    if others := [host for host in awaited if host not in meant]:
        raise HttpError(
            409, f"the start waits for {_listed(others)}; to do without all absent hosts, leave out the name {target}"
        )
    await asyncio.to_thread(accept_loss, pool)
    if target is not None:
        with suppress(UnknownMemberError):
            await view.forget(pool.id, target)
    has_spread = await _has_spread(pool)
    is_held = pool.config.min_hosts > 1 and await asyncio.to_thread(awaited_hosts, pool) is not None
    return {
        "pool": pool.id,
        "to": target,
        "without": [_listed([host]) for host in awaited],
        "has_reached_all": has_spread,
        "still_waits": await asyncio.to_thread(why_not_ready, pool) if is_held else None,
    }


def _is_meant(target: str, host: Host) -> bool:
    name, address = host
    return target.lower() == name.lower() or address is not None and host_in(target) == host_in(address)


def _listed(hosts: list[Host]) -> str:
    return ", ".join(f"{name} ({address})" if name and address else name or address or "" for name, address in hosts)


async def _has_spread(pool: Pool) -> bool:
    end = time.monotonic() + SPREADING_WAIT
    while (is_spreading := await asyncio.to_thread(is_spreading_roll, pool)) and time.monotonic() < end:
        await asyncio.sleep(0.02)
    return not is_spreading
