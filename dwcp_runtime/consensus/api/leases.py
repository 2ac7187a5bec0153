"""Leases: keys that go with their holder.

etcd keeps them. A lease that is not kept for its time ends, and its keys are deleted at one revision. A new
leader gives every lease its whole time again, and so does a member that recovers the group: no holder that is
alive loses its keys by either.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated, Any, Final

from aiohttp import web
from msgspec import Meta, Struct

from dwcp_runtime.consensus.api import key_encoding, request_parsing
from dwcp_runtime.consensus.api.request_context import Requests
from dwcp_runtime.consensus.api.responses import answer
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.consensus.etcd.errors import LeaseEndedError
from dwcp_runtime.consensus.etcd.formats.messages import LeaseEntry

MOST_SECONDS: Final = 86400
"""For which a lease may stay without being kept."""

MOST_BODY_BYTES: Final = 1024


class _Asked(Struct, forbid_unknown_fields=True):
    seconds: Annotated[int, Meta(ge=1, le=MOST_SECONDS)]


class LeaseHandlers:
    def __init__(self, requests: Requests) -> None:
        self._requests = requests
        self._etcd = requests.agent.etcd

    async def grant(self, request: web.Request) -> web.Response:
        """Creates a lease with the TTL in the body, such as `{"seconds": 15}`. The minimum TTL is about 1.5
        times etcd's election timeout. If you request less, the lease gets the minimum."""
        caller = self._requests.caller(request)
        caller.check_writes_some()
        asked = request_parsing.body(
            await self._requests.body(request, MOST_BODY_BYTES),
            _Asked,
            "the request body does not specify a valid lease TTL",
            allowed=f'{{"seconds": 15}}, with a value from 1 to {MOST_SECONDS}',
        )
        with self._requests.asking(writes=True):
            given = await self._etcd.grant_lease(asked.seconds, lease=lease_ids.clients_lease(caller.maker))
        return answer(_fields(given, group=f"{given.group:x}"), status=HTTPStatus.CREATED)

    async def keep(self, request: web.Request) -> web.Response:
        """Renews the lease for its full TTL."""
        lease = self._named(request)
        with self._requests.asking():
            kept = await self._etcd.keep_lease(lease)
        return answer(_fields(kept, group=f"{kept.group:x}"))

    async def get(self, request: web.Request) -> web.Response:
        """Returns the remaining seconds of the lease and its keys."""
        lease = self._named(request)
        with self._requests.asking():
            found = await self._etcd.lease_keys(lease)
        keys = sorted(key_encoding.from_stored(key) for key in found.keys)
        return answer(_fields(found, keys=[key_encoding.encode(key) for key in keys]))

    async def end(self, request: web.Request) -> web.Response:
        """Revokes the lease and immediately deletes its keys."""
        lease, ended = self._named(request), True
        with self._requests.asking(writes=True):
            try:
                await self._etcd.revoke_lease(lease)
            except LeaseEndedError:
                ended = False
        return answer({"ended": ended})

    def _named(self, request: web.Request) -> int:
        """Raises HttpError where it is none, or another's."""
        lease = request_parsing.lease(request.match_info["lease"])
        self._requests.caller(request).check_lease(lease)
        return lease


def _fields(lease: LeaseEntry, **more: Any) -> dict[str, Any]:
    return {"lease": lease_ids.as_text(lease.id), "seconds": lease.seconds, **more}
