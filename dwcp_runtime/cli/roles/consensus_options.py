"""Read the options of `dwcp-runtime consensus` from the command line and, in a pod, from the environment."""

from __future__ import annotations

import argparse
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract.access.certificates import Identity
from charts_py.contract.processes import commands
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema import quantity
from dwcp_runtime.cli.roles import role_process
from dwcp_runtime.cli.shared.program import add_options

if TYPE_CHECKING:
    from dwcp_runtime.consensus.decisions.key_permissions import KeyPermission
    from dwcp_runtime.consensus.member.options import MemberOptions


MIN_DATABASE_BYTES: Final = 16 << 20


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the agent's options. Their defaults are those of the StatefulSet's pods."""
    add_options(
        parser,
        {
            "--name NAME": (
                f"name of this member, which must end in its ordinal (default: ${commands.POD_NAME_VARIABLE})"
            ),
            "--peers PATTERN": (
                "addresses of all members, as NAME-{i}=HOST[:PEER[:CLIENT[:HTTP[:METRICS]]]]. {i} is the "
                "member's ordinal, and {i+N}, {i*M} and {i*M+N} are computed from it (default: the pods of "
                f"the headless Service in ${commands.POD_NAMESPACE_VARIABLE}, on ports 2380, 2379, 9090 "
                "and 8081)"
            ),
            "--data DIR": "this member's data directory, which must not be shared (default: %(default)s)",
            "--founding-grant FILE": (
                "outside Kubernetes: file that lets member 0 bootstrap the etcd cluster once, and that "
                "fences old members after a recovery. All members must use the same file, and it must be "
                "outside --data"
            ),
            "--plain-keys": (
                "with TLS: also let clients without a certificate read and change keys and members over "
                "plain HTTP"
            ),
            commands.MESH_RIGHTS_OPTION: (
                "in a pod with an Istio sidecar: also accept the clients that the sidecar verified. --right "
                "names them as NAMESPACE/SERVICEACCOUNT"
            ),
            "--store-limit SIZE": (
                "maximum size of the etcd database, for example 4Gi. A full database rejects writes "
                f"(default: ${commands.KEY_STORE_VARIABLE}, or {commands.KEY_STORE_LIMIT})"
            ),
            "--tools DIR": "directory that contains etcd and etcdutl (default: search PATH)",
            "--unsafe-no-fsync": "for tests only: etcd does not call fsync, so a host failure loses writes",
        },
    )
    parser.set_defaults(data=commands.DATA_MOUNT)
    parser.add_argument(
        "--right",
        metavar="NAME:read|write:PREFIX",
        action="append",
        default=[],
        help="give the certificate for NAME read or write access to keys that start with PREFIX. "
        f"Repeatable (default: ${commands.KEY_PERMISSIONS_VARIABLE}; other clients can use no key)",
    )
    parser.add_argument(
        "--allow-host",
        metavar="NAME",
        action="append",
        default=[],
        help="additional host name that plain HTTP requests may use for this member. Repeatable",
    )
    role_process.add_arguments(parser)


def read_options(arguments: argparse.Namespace) -> MemberOptions:
    """Return the member's options.

    Raises:
        UserError: An option is invalid, or options conflict.
    """
    from dwcp_runtime.consensus.member import options as agent_options
    from dwcp_runtime.process.api_server import ApiServer

    local_member, peers = agent_options.resolve_member(
        name=arguments.name, peers=arguments.peers, environment=os.environ
    )
    options = agent_options.MemberOptions(
        me=local_member,
        peers=peers,
        data=Path(arguments.data),
        tls=None if arguments.insecure else Path(arguments.tls),
        holder=_certificate_holder(os.environ),
        plain_keys=arguments.plain_keys or os.environ.get(commands.PLAIN_KEYS_VARIABLE) == "true",
        permissions=_parse_acl(arguments.right, os.environ.get(commands.KEY_PERMISSIONS_VARIABLE, "")),
        mesh_rights=arguments.mesh_rights,
        allowed_hosts=tuple(arguments.allow_host),
        grant=Path(arguments.founding_grant) if arguments.founding_grant else None,
        namespace=None if arguments.peers else os.environ.get(commands.POD_NAMESPACE_VARIABLE),
        api_server=ApiServer.from_pod_environment(os.environ),
        store_bytes=_parse_database_limit(
            arguments.store_limit or os.environ.get(commands.KEY_STORE_VARIABLE) or commands.KEY_STORE_LIMIT
        ),
        tools=Path(arguments.tools) if arguments.tools else None,
        synced=not arguments.unsafe_no_fsync,
    )
    agent_options.check_insecure_member(options, forced=arguments.force_insecure)
    if arguments.right and (options.tls is None or options.plain_keys):
        raise UserError("--right requires client certificates; remove --insecure and --plain-keys")
    if options.mesh_rights and (options.tls is None or options.plain_keys):
        raise UserError(
            f"{commands.MESH_RIGHTS_OPTION} would restrict nothing; remove --insecure, --plain-keys and "
            f"{commands.PLAIN_KEYS_VARIABLE}"
        )
    return options


def _parse_database_limit(text: str) -> int:
    try:
        size = quantity.parse(text).nano // 10**9
    except ValueError:
        size = 0
    if size < MIN_DATABASE_BYTES:
        raise UserError(f"invalid value {text!r} for --store-limit: expected at least 16Mi, for example 4Gi")
    return size


def _certificate_holder(environment: Mapping[str, str]) -> Identity | None:
    """Return the member's identity in certificates, or None for a cluster that was started by hand."""
    location = [environment.get(name) for name in (commands.ENVIRONMENT_VARIABLE, commands.REGION_VARIABLE)]
    return Identity(location[0], location[1], "consensus") if location[0] and location[1] else None


def _parse_acl(option_values: Sequence[str], variable: str) -> tuple[KeyPermission, ...]:
    from dwcp_runtime.consensus.decisions import key_permissions

    return tuple(map(key_permissions.parse, option_values or variable.split()))
