"""Asks the parts of a region how they are, all at the same time, each within a time limit."""

from __future__ import annotations

import asyncio
import ipaddress
import socket
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, TypeVar

import aiohttp
from msgspec import Struct

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.processes import commands
from dwcp_runtime.api.http import client_response
from dwcp_runtime.api.http.bodies import from_json
from dwcp_runtime.api.http.client_response import TooLongError
from dwcp_runtime.api.models.region_status import AgentTransfer, Link
from dwcp_runtime.api.region.region_summary import AgentAnswer, Answers, NoAnswer
from dwcp_runtime.consensus_client.status import GroupStatus, read_status
from dwcp_runtime.process import traces
from dwcp_runtime.process.options import Address

PART_SECONDS: Final = 2.0
"""How long one part may take to answer. The mesh gives a request 10 s in all, and consensus is asked twice
where no member is ready."""

SILENT_SECONDS: Final = 0.4
"""The same for a part that said nothing lately: one node that is gone would else slow down every
look."""

AGAIN_SECONDS: Final = 300.0
"""After so long it is given the whole time again. One that is only slow would else never be heard again. More
often, one that is gone would make more than 5 % of the answers slow, and an alert fire."""

MOST_ASKED: Final = 1000
"""Agents that are asked at the same time. In the largest cluster a zone has twice as many, and may go
away."""

_T = TypeVar("_T")


class _Links(Struct):
    links: tuple[Link, ...]


class _Transfers(Struct):
    transfers: tuple[AgentTransfer, ...]


_CONSENSUS: Final = Address(host=names.CONSENSUS_CLIENT, port=ports.CONSENSUS_HTTP.number)
_MEMBERS: Final = Address(host=names.CONSENSUS_HEADLESS, port=ports.CONSENSUS_HTTP.number)
_AGENTS: Final = Address(host=names.DWCP, port=ports.DWCP_ADMIN.number)


@dataclass(frozen=True, kw_only=True)
class Places:
    """Where the parts of the region are. The API runs in their namespace, so the names of their Services
    do."""

    consensus: Address = _CONSENSUS
    """The members that are ready."""
    members: Address | None = _MEMBERS
    """Every member by itself. Without a quorum none is ready, and each one can tell why."""
    agents: tuple[Address, ...] = (_AGENTS,)
    """Every agent by itself. None of them: the region is to have no agents."""
    store: Address | None = None


class Asker:
    """Asks. Close it."""

    def __init__(self, places: Places, *, part_seconds: float = PART_SECONDS) -> None:
        self._places = places
        self._seconds = part_seconds
        self._silent: dict[Address, float] = {}
        """Until when each is given less time, by the monotonic clock."""
        self._slots = asyncio.Semaphore(MOST_ASKED)
        # Agents serve 256 connections at a time, and their probes need some: none of them is kept.
        self._session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(force_close=True, limit=0),
            headers={"User-Agent": commands.RUNTIME},
            trust_env=False,
        )

    async def close(self) -> None:
        await self._session.close()

    async def ask(self) -> Answers:
        """What the parts say now. It takes at most three times as long as one part may."""
        consensus, agents = await asyncio.gather(self._consensus(), self._agents())
        return Answers(consensus=consensus, agents=agents)

    async def _consensus(self) -> GroupStatus | NoAnswer:
        place = self._places.consensus
        answer = await self._get(place, place, http_paths.CONSENSUS_STATUS, read_status)
        if not isinstance(answer, NoAnswer) or self._places.members is None:
            return answer
        each = await self._addresses(self._places.members)
        if isinstance(each, NoAnswer):
            return answer
        members = self._places.members
        answers = await asyncio.gather(
            *(self._get(one, members, http_paths.CONSENSUS_STATUS, read_status) for one in each)
        )
        told = [answer for answer in answers if isinstance(answer, GroupStatus)]
        # A member that takes part knows more than one that waits, and the latest term is the group's.
        return max(told, key=lambda one: (one.quorum is not None, one.term or 0), default=answer)

    async def _agents(self) -> dict[str, AgentAnswer | NoAnswer] | NoAnswer | None:
        store = self._places.store
        places = self._places.agents if store is None else (*self._places.agents, store)
        found = await asyncio.gather(*(self._addresses(place) for place in places))
        known_as: dict[Address, Address] = {}
        away: dict[str, NoAnswer] = {}
        for place, each in zip(places, found, strict=True):
            if isinstance(each, NoAnswer):
                away[_shown(place)] = each
            else:
                known_as |= dict.fromkeys(each, place)
        if not known_as:
            return next(iter(away.values()), None)
        answers = await asyncio.gather(*(self._agent(one, place) for one, place in known_as.items()))
        return {**away, **dict(zip(map(_shown, known_as), answers, strict=True))}

    async def _agent(self, one: Address, known_as: Address) -> AgentAnswer | NoAnswer:
        async with self._slots:
            links, transfers = await asyncio.gather(
                self._get(one, known_as, http_paths.DWCP_LINKS, partial(from_json, of=_Links)),
                self._get(one, known_as, http_paths.DWCP_TRANSFERS, partial(from_json, of=_Transfers)),
            )
        if isinstance(links, NoAnswer):
            return links
        if isinstance(transfers, NoAnswer):
            return transfers
        return AgentAnswer(links=links.links, transfers=transfers.transfers)

    async def _addresses(self, place: Address) -> list[Address] | NoAnswer:
        try:
            async with asyncio.timeout(self._seconds):
                found = await asyncio.get_running_loop().getaddrinfo(
                    place.host, place.port, type=socket.SOCK_STREAM
                )
        except TimeoutError:
            return NoAnswer(reason=f"the DNS lookup of {place.host} timed out after {self._seconds:g} s")
        except OSError as error:
            return NoAnswer(reason=f"{place.host}: {(error.strerror or str(error)).lower()}")
        return [Address(host=host, port=place.port) for host in _in_order(entry[4][0] for entry in found)]

    async def _get(
        self, where: Address, known_as: Address, path: str, read: Callable[[bytes], _T]
    ) -> _T | NoAnswer:
        # A mesh knows a Service by the name in `Host`, also where one of its pods is meant.
        headers = {"Host": str(known_as)}
        start = time.monotonic()
        silent = start < self._silent.get(where, 0.0)
        seconds = min(SILENT_SECONDS, self._seconds) if silent else self._seconds
        try:
            with traces.span(f"GET {path}", {"server.address": where.host, "server.port": where.port}):
                async with (
                    asyncio.timeout(seconds),
                    self._session.get(
                        f"http://{where}{path}",
                        headers={**headers, **traces.headers()},
                        allow_redirects=False,
                    ) as answer,
                ):
                    if answer.status != 200:
                        return NoAnswer(reason=f"{path} returned HTTP {answer.status}")
                    body = await client_response.body(answer)
        except TimeoutError:
            if not silent:
                self._silent[where] = start + AGAIN_SECONDS
            return NoAnswer(reason=f"no response within {seconds:g} s")
        except TooLongError as error:
            return NoAnswer(reason=f"the response to {path} has {error}")
        except (aiohttp.ClientError, OSError) as error:
            return NoAnswer(reason=client_response.why(error))
        self._silent.pop(where, None)
        try:
            return read(body)
        except ValueError as error:
            return NoAnswer(reason=f"cannot parse the response to {path}: {error}")


def _in_order(hosts: Iterable[Any]) -> list[str]:
    """The addresses of one family: `localhost` and machines with both have one of each, and are one place."""
    found = {ipaddress.ip_address(str(host)) for host in hosts}
    family = min(each.version for each in found)
    return [str(each) for each in sorted(found, key=int) if each.version == family]


def _shown(place: Address) -> str:
    return place.host if place.port == ports.DWCP_ADMIN.number else str(place)
