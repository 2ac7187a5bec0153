"""The DWCP port: who connects, proves who he is, and is handed to the engine. Hosts get their next
certificates there, too."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path

from charts_py.contract import names
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.process import logs, tls_files
from dwcp_runtime.process.certificate_names import leaf, names_of
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.tls_context import TlsContexts
from dwcp_runtime.transport.connection.channel import reason
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.connection.listen import Arrival, Listener, listen
from dwcp_runtime.transport.query import renewal
from dwcp_runtime.transport.receive.receiver import Receiver
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask
from dwcp_runtime.vms.recovery_points.arrival import PointKeeper

_log = logs.logger("gate")


async def open_port(
    address: Address,
    *,
    contexts: Callable[[], TlsContexts] | None,
    peers: Callable[[], Peers],
    incoming: Receiver,
    store: str | None = None,
) -> Listener:
    """Listen until somebody closes it. `peers` and `contexts` are asked anew for every connection, so that a
    changed allow list and renewed certificates count at once; no `contexts` is no TLS. To `store`, a
    `host:port`, every connection is passed on."""

    async def arrived(arrival: Arrival) -> None:
        known, name = peers(), arrival.name or ""
        is_host = name in known.hosts and name not in known.names
        if is_host and known.is_foreign_host(name, arrival.channel.peer_names):
            error = DwcpError(
                ErrorCode.UNAUTHORISED,
                f"the certificate of {name} was not issued for this region. Enroll the host in this region "
                "with `novacron host`, and use a separate --tls directory for each region",
            )
            await incoming.refuse(arrival.channel, error)
            raise error
        peer = known.names.get(name) or (name if is_host else arrival.channel.peer)
        owner = known.owner(name) if name else None
        # A peer region replicates the VMs of a whole cluster under one name.
        keeper = PointKeeper(owner) if is_host else PointKeeper(owner, max_vms=None)
        await incoming.serve(
            arrival.channel, peer, welcomed=arrival.welcome, only_points=is_host, keeper=keeper
        )

    return await listen(
        address.host,
        address.port,
        arrived,
        contexts=contexts,
        # Of several names of one certificate the first counts, so they have an order.
        allowed=lambda: sorted(peers().allowed),
        refuse=incoming.refuse,
        report=_report,
        elsewhere=store,
    )


def _report(peer: str, error: DwcpError, times: int) -> None:
    logs.event(
        _log,
        "connection-ended",
        level=logging.WARNING,
        peer=peer,
        code=error.code.label,
        error=error.told,
        times=times,
    )


class HostCertificates:
    """Those that lie in the store's pod: each host may have its own, and no other."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    async def serve(self, connection: FrameConnection, ask: Ask, peer: str) -> None:
        """Give the host `peer` its newest certificate, if that isn't what it has. See `OnAsk`."""
        newest = await asyncio.to_thread(self._newest, peer, connection.channel.peer_names)
        await connection.send(renewal.answer(ask, newest))

    def _newest(self, host: str, shown: frozenset[str]) -> tls_files.TlsFiles | None:
        """None where there is none. shown: the names in the certificate by which the host has come."""
        try:
            found = tls_files.read(
                self._folder, {file: names.host_file(host, file) for file in names.TLS_FILES}
            )
            wanted = names_of(leaf(found.certificate)) if found else frozenset[str]()
        except (OSError, ValueError) as error:
            why = reason(error) if isinstance(error, OSError) else "it is not a valid certificate"
            raise DwcpError(ErrorCode.IO, f"the certificate for {host} cannot be read: {why}") from error
        if not wanted <= shown:
            # One authority may sign for several regions, and each may have a host of this name.
            raise DwcpError(
                ErrorCode.UNAUTHORISED,
                f"the certificate of {host} was not issued for this region: it lacks the name "
                f"{min(wanted - shown)}. Re-enroll the host with `novacron host`",
            )
        return found
