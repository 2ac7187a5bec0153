"""The options `--tls`, `--insecure` and `--force-insecure`, and the connections that they configure."""

from __future__ import annotations

import argparse
from pathlib import Path

from charts_py.contract.processes import commands
from dwcp_runtime.cli.shared import console
from dwcp_runtime.process.options import Address, is_loopback
from dwcp_runtime.process.tls_context import TlsDirectory, TlsFilesError
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import Dial, dial
from dwcp_runtime.transport.connection.socket_options import SocketOptions


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--tls",
        type=Path,
        metavar="DIR",
        default=Path(commands.TLS_MOUNT),
        help="directory with tls.crt, tls.key and ca.crt (default: %(default)s)",
    )
    parser.add_argument(
        "--insecure", action="store_true", help="disable TLS; allowed only on loopback addresses"
    )
    parser.add_argument(
        "--force-insecure",
        action="store_true",
        help="disable TLS on any address. Anyone on the network path can read and modify the data",
    )


def load_certificates(arguments: argparse.Namespace, host: str) -> TlsDirectory | None:
    """Return the certificates to use, or None for a connection without TLS.

    Raises:
        ValueError: TLS is disabled, but the host or another option requires it.
        UserError: The certificate files cannot be used.
    """
    for option in ("allow", "together", "peer"):
        if getattr(arguments, option, None) and (arguments.insecure or arguments.force_insecure):
            raise ValueError(
                f"--{option} refers to a certificate, so it requires TLS; remove the option or use --tls"
            )
    if arguments.force_insecure:
        return None
    if arguments.insecure:
        if not is_loopback(host):
            raise ValueError(
                f"--insecure requires a loopback address, and {host} is not one; use --tls, or "
                "--force-insecure on a trusted network"
            )
        return None
    return TlsDirectory(arguments.tls, warn=_warn)


def certificate_dir(arguments: argparse.Namespace) -> Path | None:
    """Return the directory with the certificate that this side presents, or None without TLS."""
    return None if arguments.insecure or arguments.force_insecure else arguments.tls


def create_dialer(arguments: argparse.Namespace, receiver: Address) -> Dial:
    """Return a function that opens connections to `receiver`.

    With TLS, the peer's certificate must have the name from `--peer`, or by default the host name. Raises the
    same errors as `load_certificates`.
    """
    certificates = load_certificates(arguments, receiver.host)

    async def connect(plan: SocketOptions) -> Channel:
        if certificates is None:
            return await dial(receiver.host, receiver.port, contexts=None, plan=plan)
        expected = arguments.peer or receiver.host
        return await dial(
            receiver.host, receiver.port, contexts=certificates.contexts(), expected=expected, plan=plan
        )

    return connect


def _warn(error: TlsFilesError) -> None:
    console.err(f"dwcp: {error}")
