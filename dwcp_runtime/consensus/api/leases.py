"""Request handlers for etcd leases, which delete a client's keys when the client goes away.

A lease that is not renewed within its TTL expires, and its keys are deleted in one revision. A new leader
restarts the TTL of every lease, and so does a member that recovers the cluster. Neither event makes a live
holder lose its keys.

An etcd leader that resumes after a pause can revoke a renewed lease, which a TTL of 15 s or more avoids only
for short pauses. Only a fencing token therefore excludes a second holder of a lock.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Annotated, Any, Final

from aiohttp import web
from msgspec import Meta, Struct

from dwcp_runtime.consensus.api import key_encoding, request_parsing
from dwcp_runtime.consensus.api.leader_change import abandon_after_leader_change
from dwcp_runtime.consensus.api.request_context import RequestContext
from dwcp_runtime.consensus.api.responses import json_response
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.consensus.etcd.errors import LeaseEndedError
from dwcp_runtime.consensus.etcd.formats.messages import LeaseEntry
from dwcp_runtime.consensus_client.hedging import first_result

MAX_TTL_SECONDS: Final = 86400
"""The longest time for which a lease can exist without a renewal."""

MAX_BODY_BYTES: Final = 1024

REPEAT_INTERVAL_SECONDS: Final = 0.5
"""How long a request for the leader may go unanswered before it is also sent again."""

MAX_ATTEMPTS: Final = 8
"""These attempts span an election with one split vote, and bound the extra load on a slow leader."""


class _GrantRequest(Struct, forbid_unknown_fields=True):
    seconds: Annotated[int, Meta(ge=1, le=MAX_TTL_SECONDS)]


class LeaseHandlers:
    """Handles the lease routes."""

    def __init__(self, context: RequestContext) -> None:
        self._context = context
        self._etcd = context.agent.etcd

    async def grant(self, request: web.Request) -> web.Response:
        """Creates a lease with the TTL in the body, such as `{"seconds": 15}`.

        The minimum TTL is about 1.5 times etcd's election timeout. If you request less, the lease gets the
        minimum.
        """
        caller = self._context.caller(request)
        caller.require_any_write()
        body = request_parsing.parse_body(
            await self._context.read_body(request, MAX_BODY_BYTES),
            _GrantRequest,
            "the request body does not specify a valid lease TTL",
            allowed=f'{{"seconds": 15}}, with a value from 1 to {MAX_TTL_SECONDS}',
        )
        with self._context.etcd_request(writes=True):
            async with abandon_after_leader_change(self._context.term):
                granted = await self._etcd.grant_lease(
                    body.seconds, lease=lease_ids.new_client_lease_id(caller.lease_owner)
                )
        return json_response(_fields(granted, group=f"{granted.cluster_id:x}"), status=HTTPStatus.CREATED)

    async def renew(self, request: web.Request) -> web.Response:
        """Renews the lease for its full TTL."""
        lease = self._authorized_lease(request)
        with self._context.etcd_request():
            renewed = await _ask_leader(partial(self._etcd.renew_lease, lease))
        return json_response(_fields(renewed, group=f"{renewed.cluster_id:x}"))

    async def get(self, request: web.Request) -> web.Response:
        """Returns the remaining seconds of the lease and its keys."""
        lease = self._authorized_lease(request)
        with self._context.etcd_request():
            entry = await _ask_leader(partial(self._etcd.lease_keys, lease))
        keys = sorted(key_encoding.from_etcd_key(key) for key in entry.keys)
        self._context.caller(request).require_lease_keys(lease, keys)
        return json_response(_fields(entry, keys=[key_encoding.encode(key) for key in keys]))

    async def revoke(self, request: web.Request) -> web.Response:
        """Revokes the lease and immediately deletes its keys."""
        lease, revoked = self._authorized_lease(request), True
        caller = self._context.caller(request)
        if caller.shares_lease(lease):
            with self._context.etcd_request(), suppress(LeaseEndedError):
                entry = await _ask_leader(partial(self._etcd.lease_keys, lease))
                caller.require_lease_keys(lease, map(key_encoding.from_etcd_key, entry.keys))
        with self._context.etcd_request(writes=True):
            try:
                async with abandon_after_leader_change(self._context.term):
                    await self._etcd.revoke_lease(lease)
            except LeaseEndedError:
                revoked = False
        return json_response({"ended": revoked})

    def _authorized_lease(self, request: web.Request) -> int:
        """Return the lease ID in the path. Raises HttpError if it is invalid or belongs to another caller."""
        lease = request_parsing.parse_lease(request.match_info["lease"])
        self._context.caller(request).require_lease_access(lease)
        return lease


async def _ask_leader(request: Callable[[], Coroutine[Any, Any, LeaseEntry]]) -> LeaseEntry:
    """Send a request that is safe to repeat, and repeat it while it is unanswered.

    A follower forwards it to the leader over HTTP. If that leader is silent, etcd keeps waiting for it even
    after the election. Only a new request reaches the new leader.
    """
    return await first_result([request] * MAX_ATTEMPTS, delay=REPEAT_INTERVAL_SECONDS)


def _fields(lease: LeaseEntry, **extra: Any) -> dict[str, Any]:
    return {"lease": lease_ids.as_text(lease.id), "seconds": lease.seconds, **extra}
