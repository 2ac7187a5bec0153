"""`dwcp-runtime consensus save` and `rehearse`: download an etcd snapshot, and test that it restores.

Backups run `save`, and restore tests run `rehearse`.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import signal
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.processes import commands
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import role_process
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import RefusedError
from dwcp_runtime.cli.shared import console
from dwcp_runtime.cli.shared.program import add_options, user_errors

_STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)


def add_save_arguments(parser: argparse.ArgumentParser) -> None:
    add_options(
        parser,
        {
            "--peers PATTERN": (
                "addresses of the members, in the same format as for the agent (default: the pods of the "
                f"headless Service in ${commands.POD_NAMESPACE_VARIABLE})"
            ),
            "--to DIR": (
                "directory for the snapshot, which must not be used for anything else (default: %(default)s)"
            ),
            "--tools DIR": "directory that contains etcd and etcdutl (default: search PATH)",
            "--insecure": "connect to the members without TLS",
            "--stay": (
                "wait for SIGTERM instead of saving a snapshot. This keeps the container running, so that "
                "Velero's backup hook can run this command in it"
            ),
        },
    )
    parser.set_defaults(to=commands.DATA_MOUNT)
    role_process.add_tls_argument(parser)


def save(arguments: argparse.Namespace) -> int:
    if arguments.stay:
        signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS)
        signal.sigwait(_STOP_SIGNALS)
        return exit_codes.DONE
    from dwcp_runtime.consensus.decisions import peer_map
    from dwcp_runtime.consensus.etcd.client import no_tls
    from dwcp_runtime.consensus.etcd.tools import find_tools
    from dwcp_runtime.consensus.member import private_files, snapshots
    from dwcp_runtime.process import tls_context

    namespace = os.environ.get(commands.POD_NAMESPACE_VARIABLE)
    if not arguments.peers and not namespace:
        raise UserError(
            "the members' addresses are unknown; pass --peers PATTERN or set "
            f"{commands.POD_NAMESPACE_VARIABLE}"
        )
    directory = Path(arguments.to)
    if not path_checks.is_dir(directory):
        raise UserError(f"--to {directory} is not a directory; create it or choose another one")
    peers = peer_map.parse(arguments.peers) if arguments.peers else peer_map.in_namespace(namespace or "")
    etcdutl = find_tools(Path(arguments.tools) if arguments.tools else None).etcdutl
    private_files.set_private_umask()
    client = None if arguments.insecure else tls_context.load(Path(arguments.tls)).client
    contexts = no_tls if client is None else lambda: client
    with user_errors(snapshots.SnapshotError, into=RefusedError):
        snapshot = asyncio.run(
            snapshots.save(peers, directory, tls=client is not None, etcdutl=etcdutl, contexts=contexts)
        )
    message = (
        f"{snapshot.name}: {snapshot.size_bytes} bytes, revision {snapshot.revision}, sha256 "
        f"{snapshot.sha256}"
    )
    console.out(json.dumps(vars(snapshot), indent=2) if arguments.json else message)
    return exit_codes.DONE


def add_rehearse_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--from",
        dest="folder",
        metavar="DIR",
        default=commands.DATA_MOUNT,
        help="directory that `save` wrote. It needs free space for a second copy of the snapshot (default: "
        "%(default)s)",
    )
    parser.add_argument(
        "--tools", metavar="DIR", help="directory that contains etcd and etcdutl (default: search PATH)"
    )


def rehearse(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.consensus.etcd.tools import find_tools
    from dwcp_runtime.consensus.member import private_files
    from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError
    from dwcp_runtime.consensus.recovery.rehearse import rehearse as rehearse_restore

    directory = Path(arguments.folder)
    if not path_checks.is_dir(directory):
        raise UserError(
            f"--from {directory} is not a directory; pass the directory that `consensus save` wrote"
        )
    private_files.set_private_umask()
    tools = find_tools(Path(arguments.tools) if arguments.tools else None)
    with user_errors(RecoveryError, into=RefusedError):
        result = asyncio.run(rehearse_restore(directory, tools))
    message = (
        f"{result.snapshot}: restored a single-member etcd cluster at revision {result.revision} with "
        f"{result.keys} keys"
    )
    console.out(json.dumps(vars(result), indent=2) if arguments.json else message)
    return exit_codes.DONE
