"""Execute `dwcp join`: install the certificate from an enrollment bundle, and check that it is accepted."""

from __future__ import annotations

import asyncio
import json
import platform
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from charts_py.contract import names, path_checks
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import parse_identities
from charts_py.contract.processes import commands
from charts_py.contract.processes.host_enrollment import EnrollmentBundle
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.shared import console, exit_codes
from dwcp_runtime.process import tls_context, tls_files
from dwcp_runtime.process.certificate_names import leaf_certificate, subject_alt_names
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.tls_files import TlsFiles
from dwcp_runtime.transport.connection.channel import Channel, describe_os_error
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.frame_connection import dial_and_negotiate
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.recovery_points.identity import host_matches_name

ACCEPT_TIMEOUT_SECONDS: Final = 150.0
"""How long a region may take to accept a new host. The kubelet updates settings within two minutes."""

RETRY_INTERVAL_SECONDS: Final = 3.0


def install_certificate(files: TlsFiles, directory: Path, *, replace: bool) -> None:
    """Write the certificate files to `directory`.

    Raises:
        UserError: The directory holds a different certificate and `replace` is false, or the files cannot be
            used or written. Nothing was changed.
    """
    try:
        has_files = any(path_checks.exists(directory / name) for name in names.TLS_FILES)
        existing = tls_files.read(directory)
        if has_files and not replace and (existing is None or not has_same_identity(existing, files)):
            raise UserError(
                f"{directory} already contains {_describe(existing)}; nothing was changed. Pass another "
                "directory with --tls, here and to `dwcp protect`, or overwrite the files with --replace"
            )
        tls_files.write(directory, files)
    except OSError as error:
        raise UserError(
            f"cannot write {error.filename or directory}: {describe_os_error(error)}; run this command as "
            "root, or pass another directory with --tls"
        ) from error


def has_same_identity(existing: TlsFiles, new: TlsFiles) -> bool:
    """Return whether both certificates are for the same host in the same region.

    Names alone do not prove that: another region may have the same name and a host with the same name. Its CA
    differs, however.
    """
    try:
        before, after = (
            subject_alt_names(leaf_certificate(existing.certificate)),
            subject_alt_names(leaf_certificate(new.certificate)),
        )
    except ValueError:
        return False
    return before <= after and parse_identities(before) == parse_identities(after) and existing.shares_ca(new)


def _describe(existing: TlsFiles | None) -> str:
    try:
        subject_names = (
            subject_alt_names(leaf_certificate(existing.certificate)) if existing else frozenset[str]()
        )
    except ValueError:
        subject_names = frozenset()
    return (
        f"a different certificate (for {', '.join(sorted(subject_names))})"
        if subject_names
        else "other files"
    )


async def verify_enrollment(
    bundle: EnrollmentBundle, receiver: Address, directory: Path, *, as_json: bool
) -> int:
    """Check that the region accepts this host, print the next command to run, and return the exit code."""
    hostname = platform.node()
    if not host_matches_name(hostname, bundle.host):
        console.err(f"dwcp: this host's name is {hostname}, but the region will know it as {bundle.host}")
    try:
        renews, has_name = await _wait_until_accepted(bundle, receiver, directory)
    except DwcpError as error:
        console.err(
            f"dwcp: the certificate is installed in {directory}, but connecting to the region failed: "
            f"{error.display_message}"
        )
        return exit_codes.for_error(error)
    expiry = f"{leaf_certificate((directory / names.TLS_FILES[0]).read_bytes()).not_valid_after_utc:%Y-%m-%d}"
    next_command = shlex.join(protect_command(receiver, directory, peer=None if has_name else bundle.region))
    if as_json:
        result = {"host": bundle.host, "receiver": str(receiver), "tls": str(directory), "end": expiry}
        console.out(json.dumps({**result, "renews": renews, "next": next_command}))
        return exit_codes.OK
    renewal_note = (
        "`dwcp protect` renews it"
        if renews
        else "the region cannot renew it until you upgrade NovaCron there"
    )
    console.out(
        f"{bundle.host} is enrolled. Its certificate expires on {expiry}, and {renewal_note}. To replicate "
        f"its VMs, run:\n  {next_command}"
    )
    return exit_codes.OK


async def _wait_until_accepted(
    bundle: EnrollmentBundle, receiver: Address, directory: Path
) -> tuple[bool, bool]:
    """Connect to the region, and retry while it does not know this host yet.

    Returns:
        Whether the region renews certificates, and whether its certificate contains the receiver's host name.

    Raises:
        DwcpError: The connection failed, or the region did not accept the host in time.
    """
    contexts, loop = tls_context.load(directory), asyncio.get_running_loop()

    async def connect(plan: SocketOptions) -> Channel:
        endpoint = receiver.host, receiver.port
        return await dial(*endpoint, contexts=contexts, expected=bundle.region, plan=plan)

    deadline, is_waiting = loop.time() + ACCEPT_TIMEOUT_SECONDS, False
    while True:
        try:
            channel, agreement = await dial_and_negotiate(connect, Offer())
        except DwcpError as error:
            is_unknown_host = error.from_peer and error.code is ErrorCode.UNAUTHORISED
            if not is_unknown_host or loop.time() > deadline:
                raise
            if not is_waiting:
                console.err(
                    "dwcp: waiting for the region to accept this host; a new host can take up to two minutes"
                )
            is_waiting = True
            await asyncio.sleep(RETRY_INTERVAL_SECONDS)
            continue
        channel.close()
        return Capability.RENEWAL in agreement.capabilities, receiver.host.lower() in channel.peer_names


def protect_command(receiver: Address, directory: Path, *, peer: str | None) -> Sequence[str]:
    """Return the `dwcp protect` command that replicates this host's VMs.

    `peer` is the name in the region's certificate, if that certificate lacks the receiver's host name.
    """
    can_omit_port = receiver.port == ports.DWCP_TRANSPORT.number and ":" not in receiver.host
    tls = () if str(directory) == commands.TLS_MOUNT else ("--tls", str(directory))
    endpoint = receiver.host if can_omit_port else str(receiver)
    return ("dwcp", "protect", "--all", endpoint, *tls, *(() if peer is None else ("--peer", peer)))
