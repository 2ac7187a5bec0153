"""A rule that compares the clients that the mesh admits to etcd with those in `consensus.rights`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import Any, Final

from charts_py.contract import names, selectors
from charts_py.contract.access import http_paths, ports
from charts_py.contract.accessors import entries, mapping, mappings, text, texts, walk
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.resources.mesh import client_identity
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import Problem, RuleSeverity, rule
from charts_py.validation.checks.rules.consensus import is_consensus
from charts_py.validation.checks.rules.mesh import AUTHORIZATION_POLICY

_ACCOUNT: Final = re.compile(r"[^/]+/ns/(?P<namespace>[^/*]+)/sa/(?P<name>[^/*]+)")
_KEY_PATHS: Final = (
    http_paths.CONSENSUS_KEYS,
    http_paths.CONSENSUS_LEASES,
    http_paths.CONSENSUS_TRANSACTIONS,
    http_paths.CONSENSUS_WATCH,
)


@rule("consensus-client-unlisted", RuleSeverity.ADVICE)
def consensus_client_unlisted(view: ClusterView) -> Iterator[Problem]:
    """With consensus.rightsInMesh, every ServiceAccount that a policy admits to etcd keys has an entry."""
    for members in filter(is_consensus, view.pods):
        if not client_identity.is_trusted_by(view.by_id[members.owner]):
            continue
        listed = _listed_clients(members) | client_identity.BUILT_IN_CLIENTS
        for identity, policy in view.of_kinds(AUTHORIZATION_POLICY):
            if identity.namespace != members.namespace or not _is_allow_policy_for(members, policy):
                continue
            for field, principal in _key_principals(policy):
                account = _ACCOUNT.fullmatch(text(principal))
                if account is None:
                    continue
                client = names.mesh_client(account["namespace"], account["name"])
                if client not in listed:
                    message = (
                        f"the ServiceAccount {client} may connect to etcd but has no entry in "
                        "consensus.rights, so the members deny it every key. Add "
                        f"{{name: {account['name']}, namespace: {account['namespace']}, prefix: PREFIX, "
                        "may: write} to consensus.rights, or use may: read."
                    )
                    yield identity, field, message


def _listed_clients(members: PodTemplate) -> set[str]:
    clients: set[str] = set()
    for container in members.containers:
        for variable in mappings(container.spec, "env"):
            if variable.get("name") == commands.KEY_PERMISSIONS_VARIABLE:
                clients.update(entry.partition(":")[0] for entry in text(variable, "value").split())
    return clients


def _is_allow_policy_for(members: PodTemplate, policy: Manifest) -> bool:
    """A policy for the whole namespace does not count, because it may be meant for other workloads."""
    selector = mapping(policy, "spec", "selector")
    allows = text(policy, "spec", "action") in ("", "ALLOW")
    return allows and not selectors.is_empty(selector) and selectors.matches(selector, members.labels)


def _key_principals(policy: Manifest) -> Iterator[tuple[str, Any]]:
    for field, allowed in entries(policy, "spec.rules[]"):
        targets = mappings(allowed, "to")
        if not targets or any(_includes_keys(mapping(target, "operation")) for target in targets):
            yield from walk(allowed, "from[].source.principals[]", field)


def _includes_keys(operation: Any) -> bool:
    port = str(ports.CONSENSUS_HTTP.number)
    if port not in (texts(operation, "ports") or [port]):
        return False
    for pattern in texts(operation, "paths") or ["*"]:
        if pattern.startswith(_KEY_PATHS) or any(fnmatchcase(path, pattern) for path in _KEY_PATHS):
            return True
    return False
