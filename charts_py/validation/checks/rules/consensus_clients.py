"""Rules that compare the clients that policies admit to etcd with those in `consensus.rights`.

In a mesh, an AuthorizationPolicy admits a ServiceAccount, which is also the name in its entry. Otherwise, a
NetworkPolicy admits pods, whose entries have a name from their certificates.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Set
from fnmatch import fnmatchcase
from typing import Any, Final, NamedTuple

from charts_py.contract import labels, names, selectors
from charts_py.contract.access import flows, http_paths, ports
from charts_py.contract.access.certificates import is_reserved
from charts_py.contract.accessors import entries, mapping, mappings, text, texts, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.processes import commands
from charts_py.resources.mesh import client_identity
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.blocked_traffic import includes_port, isolates
from charts_py.validation.checks.rules.consensus import is_consensus
from charts_py.validation.checks.rules.mesh import AUTHORIZATION_POLICY
from charts_py.validation.checks.rules.network import NETWORK_POLICY

_CERTIFICATE: Final = "Certificate.cert-manager.io"
_PRINCIPAL: Final = re.compile(r"[^/]+/ns/(?P<namespace>[^/]+)(?:/sa)?/(?P<name>[^/]+)")
_PORT: Final = ports.CONSENSUS_HTTP
_KEY_PATHS: Final = (
    http_paths.CONSENSUS_KEYS,
    http_paths.CONSENSUS_LEASES,
    http_paths.CONSENSUS_TRANSACTIONS,
    http_paths.CONSENSUS_WATCH,
)
_OWN_APPS: Final = frozenset(each.app for each in (*flows.WORKLOADS, *flows.OPTIONAL))


class _Client(NamedTuple):
    """The pods or addresses that a NetworkPolicy admits."""

    policy: ObjectId
    field: str
    description: str
    team: str
    """Its namespace, or "" if that is unknown. The clients of one team can share a certificate."""
    certified: frozenset[str] = frozenset()
    """The names in its certificates, if the manifests have them."""


@rule("consensus-client-unlisted", RuleSeverity.DEFAULT_ERROR)
def consensus_client_unlisted(view: ClusterView) -> Iterator[Finding]:
    """Every client that a policy admits to etcd keys has an entry in consensus.rights."""
    for members in filter(is_consensus, view.pods):
        listed = _listed_clients(members)
        if listed is None:
            continue
        if client_identity.is_trusted_by(view.by_id[members.owner]):
            yield from _unlisted_accounts(view, members, listed)
        else:
            yield from _unlisted_certificates(view, members, listed)


@rule("certificate-name-taken", RuleSeverity.DEFAULT_ERROR)
def certificate_name_taken(view: ClusterView) -> Iterator[Finding]:
    """A team's Certificate from etcd's issuer can pass neither for NovaCron nor for another team."""
    for members in filter(is_consensus, view.pods):
        listed = _listed_clients(members) or set()
        holders: dict[str, dict[ObjectId, str]] = {}
        for identity, certificate in _team_certificates(view, members):
            if mapping(certificate, "spec").get("isCA"):
                problem = "a CA below etcd's issuer could sign any client's name"
                yield violation(identity, "spec.isCA", problem, "use another issuer")
            for field, entry in walk(certificate, "spec.dnsNames[]", ""):
                name = text(entry).lower()
                if is_reserved(name):
                    problem = f"{name} identifies a component of NovaCron"
                    yield violation(identity, field, problem, "use another name")
                elif name in listed:
                    holders.setdefault(name, {})[identity] = field

        for name, fields in holders.items():
            for identity, field in fields.items():
                if other := next((each for each in fields if each.namespace != identity.namespace), None):
                    problem = f"{other} also has the name {name}, so both namespaces get its etcd keys"
                    fix = "give each its own name and entry in consensus.rights"
                    yield violation(identity, field, problem, fix)


def _team_certificates(view: ClusterView, members: PodTemplate) -> Iterator[tuple[ObjectId, Manifest]]:
    """Yield the Certificates from the members' issuer that are not NovaCron's."""
    issuers = {_issuer(identity, each) for identity, each in _mounted_certificates(view, members)}
    for identity, certificate in view.of_kinds(_CERTIFICATE):
        is_own = identity.namespace == members.namespace or identity.name == names.tls_secret(names.VMS)
        if not is_own and _issuer(identity, certificate) in issuers:
            yield identity, certificate


def _listed_clients(members: PodTemplate) -> set[str] | None:
    """Return None if the members have no access control list, as with `consensus.plainKeys`."""
    for container in members.containers:
        for variable in mappings(container.spec, "env"):
            if variable.get("name") == commands.KEY_PERMISSIONS_VARIABLE:
                return {entry.partition(":")[0] for entry in text(variable, "value").split()}
    return None


def _message(client: str, identity: str) -> str:
    return (
        f"{client} may connect to etcd but has no entry in consensus.rights, so the members deny it every "
        f"key. Add {{{identity}, prefix: PREFIX, may: write}} to consensus.rights, or use may: read."
    )


def _unlisted_accounts(view: ClusterView, members: PodTemplate, listed: Set[str]) -> Iterator[Finding]:
    accounts = [client for client in listed if "/" in client]
    for identity, policy in view.of_kinds(AUTHORIZATION_POLICY):
        if identity.namespace != members.namespace:
            continue
        for field, pattern in _admitted_accounts(policy, members):
            if pattern in client_identity.BUILT_IN_CLIENTS:
                continue
            if any(fnmatchcase(account, pattern) for account in accounts):
                continue
            namespace, _, name = pattern.partition("/")
            client = (
                f"a ServiceAccount that matches {pattern}"
                if "*" in pattern
                else f"the ServiceAccount {pattern}"
            )
            entry = (
                f"name: {'NAME' if '*' in name else name}, "
                f"namespace: {'NAMESPACE' if '*' in namespace else namespace}"
            )
            yield violation(identity, field, _message(client, entry))


def _admitted_accounts(policy: Manifest, members: PodTemplate) -> Iterator[tuple[str, str]]:
    """Yield the field and the NAMESPACE/NAME pattern of each source that may request keys."""
    selector = mapping(policy, "spec", "selector")
    if text(policy, "spec", "action") not in ("", "ALLOW") or not selectors.matches(selector, members.labels):
        return
    for field, allowed in entries(policy, "spec.rules[]"):
        operations = [mapping(target, "operation") for target in mappings(allowed, "to")] or [{}]
        # A policy for the whole namespace may be meant for other workloads, unless it names the port.
        if selectors.is_empty(selector):
            operations = [each for each in operations if texts(each, "ports")]
        if not any(map(_includes_keys, operations)):
            continue
        for source_field, source in list(walk(allowed, "from[].source", field)) or [(field, {})]:
            yield from _source_patterns(source, source_field)


def _source_patterns(source: Any, field: str) -> Iterator[tuple[str, str]]:
    """A source must meet all of its conditions, so the most specific condition describes it."""
    if texts(source, "principals"):
        for position, principal in walk(source, "principals[]", field):
            match = _PRINCIPAL.fullmatch(text(principal))
            yield position, names.mesh_client(match["namespace"], match["name"]) if match else "*/*"
    elif texts(source, "serviceAccounts"):
        for position, account in walk(source, "serviceAccounts[]", field):
            namespace, _, name = text(account).rpartition("/")
            yield position, names.mesh_client(namespace or names.NAMESPACE, name)
    else:
        for namespace in texts(source, "namespaces") or ["*"]:
            yield field, names.mesh_client(namespace, "*")


def _includes_keys(operation: Any) -> bool:
    port = str(_PORT.number)
    if port not in (texts(operation, "ports") or [port]):
        return False
    for pattern in texts(operation, "paths") or ["*"]:
        if pattern.startswith(_KEY_PATHS) or any(fnmatchcase(path, pattern) for path in _KEY_PATHS):
            return True
    return False


def _unlisted_certificates(view: ClusterView, members: PodTemplate, listed: Set[str]) -> Iterator[Finding]:
    clients = list(_admitted_clients(view, members))
    # A certificate that is not among the manifests can have any name that no other client accounts for.
    unclaimed = set(filter(names.needs_certificate, listed)).difference(*(each.certified for each in clients))
    teams = {client.team for client in clients if not client.certified}
    for client in clients:
        if client.certified & listed or (not client.certified and len(unclaimed) >= len(teams)):
            continue
        name = min(client.certified, default="DNS_NAME_IN_ITS_CERTIFICATE")
        message = _message(client.description, f"name: {name}")
        if unclaimed and not client.certified:
            message = (
                f"{client.description} may connect to etcd, but the manifests do not have its certificate, "
                f"and consensus.rights has entries for only {len(unclaimed)} of {len(teams)} such clients. "
                "Give each its own entry, or the members deny it every key."
            )
        yield violation(client.policy, client.field, message)


def _admitted_clients(view: ClusterView, members: PodTemplate) -> Iterator[_Client]:
    for identity, policy in view.of_kinds(NETWORK_POLICY):
        if identity.namespace != members.namespace or not isolates(policy, members.labels):
            continue
        for field, allowed in entries(policy, "spec.ingress[]"):
            allowed_ports = mappings(allowed, "ports")
            # As in a mesh, a policy for the whole namespace counts only if it names the port.
            has_any_port = not allowed_ports and not selectors.is_empty(
                mapping(policy, "spec", "podSelector")
            )
            if not (has_any_port or any(includes_port(each, _PORT) for each in allowed_ports)):
                continue
            for peer_field, peer in list(walk(allowed, "from[]", field)) or [(field, {})]:
                for client in _peer_clients(view, members, mapping(peer)):
                    yield _Client(identity, peer_field, *client)


def _peer_clients(
    view: ClusterView, members: PodTemplate, peer: Mapping[str, Any]
) -> Iterator[tuple[str, str, frozenset[str]]]:
    """Yield the description, team and certified names of each of the user's clients in a policy's peer."""
    selector = mapping(peer, "podSelector")
    if text(selector, "matchLabels", labels.APP) in _OWN_APPS:
        return
    if not peer or "ipBlock" in peer:
        # One client can have several address ranges.
        yield f"a client at {text(peer, 'ipBlock', 'cidr') or 'any address'}", "", frozenset()
        return
    namespaces: Collection[str] = [members.namespace]
    if "namespaceSelector" in peer:
        namespaces = view.namespaces_matching(mapping(peer, "namespaceSelector"))
    pods = view.matching_pods(selector, namespaces)
    if "podSelector" in peer and not selectors.is_empty(selector) and pods:
        for pod in pods:
            if pod.labels.get(labels.APP) not in _OWN_APPS:
                yield str(pod.owner), pod.namespace, _certified_names(view, members, pod)
        return
    # Not every pod of a namespace is a client, but one with a certificate from the members' issuer is.
    holders = [
        (str(pod.owner), pod.namespace, certified)
        for pod in pods
        if pod.labels.get(labels.APP) not in _OWN_APPS and (certified := _certified_names(view, members, pod))
    ]
    yield from holders or [("a pod that this peer selects", "", frozenset())]


def _certified_names(view: ClusterView, members: PodTemplate, pod: PodTemplate) -> frozenset[str]:
    """Return the DNS names in the certificates that a pod mounts, if the members' issuer signs them."""
    issuers = {_issuer(identity, each) for identity, each in _mounted_certificates(view, members)}
    return frozenset(
        name.lower()
        for identity, certificate in _mounted_certificates(view, pod)
        if _issuer(identity, certificate) in issuers
        for name in texts(certificate, "spec", "dnsNames")
    )


def _mounted_certificates(view: ClusterView, pod: PodTemplate) -> Iterator[tuple[ObjectId, Manifest]]:
    paths = ("volumes[].secret.secretName", "volumes[].projected.sources[].secret.name")
    secrets = {text(name) for path in paths for _, name in walk(pod.spec, path, "")}
    for identity, certificate in view.of_kinds(_CERTIFICATE):
        if identity.namespace == pod.namespace and text(certificate, "spec", "secretName") in secrets:
            yield identity, certificate


def _issuer(identity: ObjectId, certificate: Manifest) -> tuple[str, str, str]:
    kind = text(certificate, "spec", "issuerRef", "kind") or "Issuer"
    namespace = "" if kind.endswith("ClusterIssuer") else identity.namespace
    return kind, namespace, text(certificate, "spec", "issuerRef", "name")
