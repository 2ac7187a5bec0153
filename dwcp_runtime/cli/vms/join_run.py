"""Puts the certificate of an invitation in place, and sees whether the region takes it."""

from __future__ import annotations

import asyncio
import json
import platform
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import holders
from charts_py.contract.processes import commands
from charts_py.contract.processes.host_enrollment import Invitation
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.shared import console, exit_codes
from dwcp_runtime.process import tls_context, tls_files
from dwcp_runtime.process.certificate_names import leaf, names_of
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.tls_files import TlsFiles
from dwcp_runtime.transport.connection.channel import Channel, reason
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.frame_connection import dial_and_greet
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.recovery_points.identity import is_called

PATIENCE_SECONDS: Final = 150.0
"""How long a region may take until it lets a new host in: the kubelet brings settings within two minutes."""

AGAIN_SECONDS: Final = 3.0


def put(files: TlsFiles, folder: Path, *, replace: bool) -> None:
    """Raises UserError where the folder has somebody else's certificate, and for files that can't be used or
    written. Nothing was changed then."""
    try:
        there = any((folder / name).exists() for name in names.TLS_FILES)
        present = tls_files.read(folder)
        if there and not replace and (present is None or not is_same(present, files)):
            raise UserError(
                f"{folder} already contains {_described(present)}; nothing was changed. Pass another "
                "directory with --tls, here and to `dwcp protect`, or overwrite the files with --replace"
            )
        tls_files.write(folder, files)
    except OSError as problem:
        raise UserError(
            f"cannot write {problem.filename or folder}: {reason(problem)}; run this command as root, or "
            "pass another directory with --tls"
        ) from problem


def is_same(present: TlsFiles, new: TlsFiles) -> bool:
    """Whether both are of one host for one region. Names don't prove that: another region may be called the
    same, and have a host of this name. It has another authority."""
    try:
        before, after = names_of(leaf(present.certificate)), names_of(leaf(new.certificate))
    except ValueError:
        return False
    return before <= after and holders(before) == holders(after) and present.shares_authority(new)


def _described(present: TlsFiles | None) -> str:
    try:
        found = names_of(leaf(present.certificate)) if present else frozenset[str]()
    except ValueError:
        found = frozenset()
    return f"a different certificate (for {', '.join(sorted(found))})" if found else "other files"


async def try_region(told: Invitation, receiver: Address, folder: Path, *, as_json: bool) -> int:
    """See whether it lets this host in, and say what comes next."""
    own_name = platform.node()
    if not is_called(own_name, told.host):
        console.err(f"dwcp: this host's name is {own_name}, but the region will know it as {told.host}")
    try:
        renews, has_name = await _let_in(told, receiver, folder)
    except DwcpError as error:
        console.err(
            f"dwcp: the certificate is installed in {folder}, but connecting to the region failed: "
            f"{error.told}"
        )
        return exit_codes.of(error)
    end = f"{leaf((folder / names.TLS_FILES[0]).read_bytes()).not_valid_after_utc:%Y-%m-%d}"
    following = shlex.join(protect_command(receiver, folder, peer=None if has_name else told.region))
    if as_json:
        facts = {"host": told.host, "receiver": str(receiver), "tls": str(folder), "end": end}
        console.out(json.dumps({**facts, "renews": renews, "next": following}))
        return exit_codes.OK
    how = (
        "`dwcp protect` renews it"
        if renews
        else "the region cannot renew it until you upgrade NovaCron there"
    )
    console.out(
        f"{told.host} is enrolled. Its certificate expires on {end}, and {how}. To replicate its VMs, "
        f"run:\n  {following}"
    )
    return exit_codes.OK


async def _let_in(told: Invitation, receiver: Address, folder: Path) -> tuple[bool, bool]:
    """Whether the region renews certificates, and whether its own one has the receiver's name. DwcpError."""
    contexts, loop = tls_context.load(folder), asyncio.get_running_loop()

    async def connect(plan: SocketPlan) -> Channel:
        where = receiver.host, receiver.port
        return await dial(*where, contexts=contexts, expected=told.region, plan=plan)

    until, waits = loop.time() + PATIENCE_SECONDS, False
    while True:
        try:
            channel, agreement = await dial_and_greet(connect, Offer())
        except DwcpError as error:
            is_new = error.from_peer and error.code is ErrorCode.UNAUTHORISED
            if not is_new or loop.time() > until:
                raise
            if not waits:
                console.err(
                    "dwcp: waiting for the region to accept this host; a new host can take up to two minutes"
                )
            waits = True
            await asyncio.sleep(AGAIN_SECONDS)
            continue
        channel.close()
        return Capability.RENEWAL in agreement.capabilities, receiver.host.lower() in channel.peer_names


def protect_command(receiver: Address, folder: Path, *, peer: str | None) -> Sequence[str]:
    """What protects its machines from then on. peer: the region's name, where its certificate doesn't have
    that of the receiver."""
    usual = receiver.port == ports.DWCP_TRANSPORT.number and ":" not in receiver.host
    tls = () if str(folder) == commands.TLS_MOUNT else ("--tls", str(folder))
    where = receiver.host if usual else str(receiver)
    return ("dwcp", "protect", "--all", where, *tls, *(() if peer is None else ("--peer", peer)))
