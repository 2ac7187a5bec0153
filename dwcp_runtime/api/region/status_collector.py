"""Query the status of a region's consensus cluster and agents concurrently, each with a timeout."""

from __future__ import annotations

import asyncio
import ipaddress
import socket
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

import aiohttp
from msgspec import Struct

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.processes import commands
from dwcp_runtime.api.http.bodies import from_json
from dwcp_runtime.api.models.region_status import AgentTransfer, Link
from dwcp_runtime.api.region.region_summary import AgentStatus, ComponentStatuses, QueryFailure
from dwcp_runtime.consensus_client.status import ClusterStatus, read_status
from dwcp_runtime.process import http_client, traces
from dwcp_runtime.process.http_client import ResponseTooLargeError
from dwcp_runtime.process.options import Address

COMPONENT_TIMEOUT_SECONDS: Final = 2.0
"""The timeout for one component. The service mesh allows a request 10 s in total, and the consensus cluster
is queried twice if no member is ready.
"""

UNRESPONSIVE_TIMEOUT_SECONDS: Final = 0.4
"""The timeout for a component that timed out recently. Otherwise one dead node would slow down every status
request.
"""

FULL_TIMEOUT_INTERVAL_SECONDS: Final = 300.0
"""How long until an unresponsive component gets the full timeout again, so that one that is merely slow can
recover. With a shorter interval, a dead component would slow more than 5% of the responses and fire an alert.
"""

MAX_CONCURRENT_AGENTS: Final = 1000
"""The limit on agents that are queried at once. In the largest cluster, a zone has twice as many, and a whole
zone can fail.
"""


class _Links(Struct):
    links: tuple[Link, ...]


class _Transfers(Struct):
    transfers: tuple[AgentTransfer, ...]


_CONSENSUS: Final = Address(host=names.CONSENSUS_CLIENT, port=ports.CONSENSUS_HTTP.number)
_MEMBERS: Final = Address(host=names.CONSENSUS_HEADLESS, port=ports.CONSENSUS_HTTP.number)
_AGENTS: Final = Address(host=names.DWCP, port=ports.DWCP_ADMIN.number)


@dataclass(frozen=True, kw_only=True)
class ComponentAddresses:
    """The addresses of the region's components. The API runs in their namespace, so Service names suffice."""

    consensus: Address = _CONSENSUS
    """The Service for the ready members."""
    members: Address | None = _MEMBERS
    """The headless Service for all members. Without a quorum none is ready, but each can report the
    reason.
    """
    agents: tuple[Address, ...] = (_AGENTS,)
    """Names that resolve to the individual agents. Empty if the region is configured without agents."""
    store: Address | None = None


class StatusCollector:
    """Collects the status of a region's components over HTTP. Call `close` when you are done."""

    def __init__(
        self, components: ComponentAddresses, *, timeout_seconds: float = COMPONENT_TIMEOUT_SECONDS
    ) -> None:
        self._components = components
        self._timeout_seconds = timeout_seconds
        self._unresponsive_until: dict[Address, float] = {}
        """The monotonic time until which each address gets the short timeout."""
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_AGENTS)
        # Do not keep connections open: an agent serves 256 at a time, and its probes need some of them.
        self._session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(force_close=True, limit=0),
            headers={"User-Agent": commands.RUNTIME},
            trust_env=False,
        )

    async def close(self) -> None:
        await self._session.close()

    async def collect(self) -> ComponentStatuses:
        """Return the current status of all components, within three times the component timeout."""
        consensus, agents = await asyncio.gather(self._query_consensus(), self._query_agents())
        return ComponentStatuses(consensus=consensus, agents=agents)

    async def _query_consensus(self) -> ClusterStatus | QueryFailure:
        service = self._components.consensus
        response = await self._get(service, service, http_paths.CONSENSUS_STATUS, read_status)
        if not isinstance(response, QueryFailure) or self._components.members is None:
            return response
        addresses = await self._resolve(self._components.members)
        if isinstance(addresses, QueryFailure):
            return response
        members = self._components.members
        responses = await asyncio.gather(
            *(self._get(address, members, http_paths.CONSENSUS_STATUS, read_status) for address in addresses)
        )
        statuses = [response for response in responses if isinstance(response, ClusterStatus)]
        # Prefer a member that participates in the cluster to one that is waiting, and then the latest term.
        return max(
            statuses, key=lambda address: (address.quorum is not None, address.term or 0), default=response
        )

    async def _query_agents(self) -> dict[str, AgentStatus | QueryFailure] | QueryFailure | None:
        store = self._components.store
        services = self._components.agents if store is None else (*self._components.agents, store)
        resolved = await asyncio.gather(*(self._resolve(service) for service in services))
        service_by_address: dict[Address, Address] = {}
        unresolved: dict[str, QueryFailure] = {}
        for service, addresses in zip(services, resolved, strict=True):
            if isinstance(addresses, QueryFailure):
                unresolved[_display_name(service)] = self._mark_if_store(addresses, service)
            else:
                service_by_address |= dict.fromkeys(addresses, service)
        if not service_by_address:
            return next(iter(unresolved.values()), None)
        responses = await asyncio.gather(
            *(self._query_agent(address, service) for address, service in service_by_address.items())
        )
        return {**unresolved, **dict(zip(map(_display_name, service_by_address), responses, strict=True))}

    async def _query_agent(self, address: Address, service: Address) -> AgentStatus | QueryFailure:
        async with self._slots:
            links, transfers = await asyncio.gather(
                self._get(address, service, http_paths.DWCP_LINKS, partial(from_json, model=_Links)),
                self._get(address, service, http_paths.DWCP_TRANSFERS, partial(from_json, model=_Transfers)),
            )
        if isinstance(links, QueryFailure):
            return self._mark_if_store(links, service)
        if isinstance(transfers, QueryFailure):
            return self._mark_if_store(transfers, service)
        return AgentStatus(links=links.links, transfers=transfers.transfers)

    def _mark_if_store(self, failure: QueryFailure, service: Address) -> QueryFailure:
        return replace(failure, is_store=service == self._components.store)

    async def _resolve(self, service: Address) -> list[Address] | QueryFailure:
        try:
            async with asyncio.timeout(self._timeout_seconds):
                entries = await asyncio.get_running_loop().getaddrinfo(
                    service.host, service.port, type=socket.SOCK_STREAM
                )
        except TimeoutError:
            return QueryFailure(
                reason=f"the DNS lookup of {service.host} timed out after {self._timeout_seconds:g} s"
            )
        except OSError as error:
            return QueryFailure(reason=f"{service.host}: {(error.strerror or str(error)).lower()}")
        return [
            Address(host=host, port=service.port)
            for host in _sorted_addresses(entry[4][0] for entry in entries)
        ]

    async def _get[T](
        self, address: Address, service: Address, path: str, parse: Callable[[bytes], T]
    ) -> T | QueryFailure:
        # A service mesh identifies a Service by the `Host` header, even in a request to one of its pods.
        headers = {"Host": str(service)}
        start = time.monotonic()
        unresponsive = start < self._unresponsive_until.get(address, 0.0)
        timeout_seconds = (
            min(UNRESPONSIVE_TIMEOUT_SECONDS, self._timeout_seconds)
            if unresponsive
            else self._timeout_seconds
        )
        try:
            with traces.span(f"GET {path}", {"server.address": address.host, "server.port": address.port}):
                async with (
                    asyncio.timeout(timeout_seconds),
                    self._session.get(
                        f"http://{address}{path}",
                        headers={**headers, **traces.headers()},
                        allow_redirects=False,
                    ) as response,
                ):
                    if response.status != 200:
                        return QueryFailure(reason=f"{path} returned HTTP {response.status}")
                    body = await http_client.read_body(response)
        except TimeoutError:
            if not unresponsive:
                self._unresponsive_until[address] = start + FULL_TIMEOUT_INTERVAL_SECONDS
            return QueryFailure(reason=f"no response within {timeout_seconds:g} s")
        except ResponseTooLargeError as error:
            return QueryFailure(reason=f"the response to {path} has {error}")
        except (aiohttp.ClientError, OSError) as error:
            return QueryFailure(reason=http_client.describe_network_error(error))
        self._unresponsive_until.pop(address, None)
        try:
            return parse(body)
        except ValueError as error:
            return QueryFailure(reason=f"cannot parse the response to {path}: {error}")


def _sorted_addresses(hosts: Iterable[Any]) -> list[str]:
    """Return the sorted addresses of one IP family, so that `localhost` or a dual-stack host counts once."""
    addresses = {ipaddress.ip_address(str(host)) for host in hosts}
    family = min(each.version for each in addresses)
    return [str(each) for each in sorted(addresses, key=int) if each.version == family]


def _display_name(address: Address) -> str:
    return address.host if address.port == ports.DWCP_ADMIN.number else str(address)
