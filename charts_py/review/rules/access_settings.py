"""Risks of turning off or widening NovaCron's own access controls.

Turning a control off is a danger, and admitting further named clients is a warning. The general rules cover
the controls that are whole objects, such as the policies of the mesh.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, string_set, text, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.risks import RiskRule
from charts_py.contract.version_order import is_older, version_numbers
from charts_py.contract.workload_kinds import ROLLED_OUT
from charts_py.resources.mesh import client_identity
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.entry_points import added_ranges, covers_every_address
from charts_py.review.model import POLICY_BINDING, REGION, ObjectReview
from charts_py.review.pod_index import PodIndex, deleted_pods, remaining_pods
from charts_py.review.rule_registry import on_apply
from charts_py.review.rules.applications import unreadable_risks

_NETWORK_LISTS: Final = {
    "apiCIDRs": "connections to the API from",
    "dnsCIDRs": "DNS queries to",
    "kubeApiCIDRs": "egress on the Kubernetes API's ports to",
}
"""What each list under `network` allows. `exposure.py` covers the lists of the DWCP gateway."""

_ACCESS_VARIABLES: Final = (
    (names.API, commands.SIGN_ON_VARIABLE),
    (names.CONSENSUS, commands.KEY_PERMISSIONS_VARIABLE),
    (names.CONSENSUS, commands.PLAIN_KEYS_VARIABLE),
)

_REFUSES_UNLISTED_PROXIES_SINCE: Final = "4.0.0"


def _turned_off(consequence: str, fix: str) -> Finding:
    return Finding(RiskRule.ACCESS_CONTROL_WEAKENED, consequence, fix)


def _widened(consequence: str, additions: set[str]) -> Iterator[Finding]:
    if additions:
        yield Finding(
            RiskRule.ACCESS_CONTROL_WEAKENED,
            f"{consequence}: {', '.join(sorted(additions))}",
            "make sure that you trust them",
            severity=Severity.WARNING,
        )


@on_apply
def region_access_weakened(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Read the NovaCronRegion, because these settings reach many objects, some of them in Karmada."""
    if not review.is_a(REGION):
        return

    # A renamed region replaces its NovaCronRegion, but keeps its tokens and its clients.
    previous = review.old or next(iter(cluster.removed_regions), None)
    if previous is None:
        return

    old, new = mapping(previous, "spec"), mapping(review.new, "spec")
    yield from _sign_on_risks(value_at(old, "api", "signOn"), value_at(new, "api", "signOn"), review.new)
    yield from _network_risks(old.get("network"), new.get("network"))


@on_apply
def sign_on_patched(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Report the changes to the API's pods that the NovaCronRegion does not show."""
    if not _updates_workload(review, names.API):
        return

    old, new = (_parse_json(_variable(side, commands.SIGN_ON_VARIABLE)) for side in (review.old, review.new))
    for risk in _sign_on_risks(old, new, review.new):
        if not any(risk in region_access_weakened(region, cluster) for region in cluster.changed(REGION)):
            yield risk


@on_apply
def access_variable_unreadable(review: ObjectReview) -> Iterator[Finding]:
    """Report a patched variable that the other rules of this module take for empty."""
    for workload, name in _ACCESS_VARIABLES:
        if not _updates_workload(review, workload):
            continue
        old, new = _variable_entry(review.old, name), _variable_entry(review.new, name)
        if old != new:
            yield from unreadable_risks(name, before=_obstacle(old), after=_obstacle(new))


def _obstacle(variable: Mapping[str, Any]) -> str:
    """Return why the value of an access variable is unknown, or an empty string."""
    if variable.get("valueFrom"):
        return "it comes from valueFrom"
    value = text(variable, "value")
    is_json = variable.get("name") == commands.SIGN_ON_VARIABLE
    if is_json and value and not isinstance(_parse_json(value), dict):
        return "it is not a JSON object"
    return ""


def _sign_on_risks(old: Any, new: Any, manifest: Manifest | None) -> Iterator[Finding]:
    proxy = text(old, "proxy")
    if not proxy:
        return

    version = text(manifest, "metadata", "labels", labels.VERSION)
    may_lend_role = not version_numbers(version) or is_older(version, _REFUSES_UNLISTED_PROXIES_SINCE)
    if text(new, "proxy") != proxy and may_lend_role:
        yield _turned_off(
            f"api.signOn no longer applies to the token {proxy}, so an API before version "
            f"{_REFUSES_UNLISTED_PROXIES_SINCE} can give every user of the proxy that token's role",
            f"keep api.signOn, or revoke the token {proxy} first",
        )

    admins = string_set(old, "admins")
    readers = string_set(old, "readers") | admins
    yield from _widened("more groups get the API's admin role", string_set(new, "admins") - admins)
    yield from _widened("more groups get the API's reader role", string_set(new, "readers") - readers)


def _network_risks(old: Any, new: Any) -> Iterator[Finding]:
    if value_at(new, "dnsAnywhere") and not value_at(old, "dnsAnywhere"):
        yield _turned_off(
            "network.dnsAnywhere allows DNS queries to every address",
            "list the resolvers in network.dnsCIDRs, unless Cilium must reach one on the node",
        )

    for key, traffic in _NETWORK_LISTS.items():
        before, after = string_set(old, key), string_set(new, key)
        added = added_ranges(before, after)
        if not added or value_at(old, key) is None:  # The release that wrote `old` did not have the setting.
            continue

        if covers_every_address(after) and not covers_every_address(before):
            yield _turned_off(
                f"network.{key} allows {traffic} every address", "list only the needed networks"
            )
        else:
            yield from _widened(f"network.{key} allows {traffic} more networks", added)


class _KeyGrant(NamedTuple):
    """One entry of `consensus.rights`."""

    client: str
    access: str
    prefix: str

    @classmethod
    def parse(cls, entry: str) -> _KeyGrant:
        client, _, rest = entry.partition(":")
        access, _, prefix = rest.partition(":")
        return cls(client, access, prefix)

    def covers(self, other: _KeyGrant) -> bool:
        has_access = self.access in ("write", other.access)
        return self.client == other.client and has_access and other.prefix.startswith(self.prefix)

    def describe(self, in_mesh: bool) -> str:
        grant = f"{self.client} may {self.access} {self.prefix or 'all keys'}"
        if in_mesh and names.needs_certificate(self.client):
            return f"a certificate for {grant} on connections that bypass the sidecar"
        return grant


@on_apply
def etcd_access_weakened(review: ObjectReview) -> Iterator[Finding]:
    """Read what the members enforce, because a patch or a rollback can remove their list."""
    if not _updates_workload(review, names.CONSENSUS) or _accepts_anonymous_clients(review.old):
        return

    if _accepts_anonymous_clients(review.new):
        yield _turned_off(
            "clients without a certificate can read and change every etcd key",
            "give each client a certificate instead of setting consensus.plainKeys",
        )
        return

    old, new = _key_grants(review.old), _key_grants(review.new)
    if old is None:
        return

    if new is not None:
        in_mesh = client_identity.is_trusted_by(review.new)
        added = [grant for grant in new if not any(held.covers(grant) for held in old)]
        yield from _widened("etcd clients gain permissions", {grant.describe(in_mesh) for grant in added})
    elif _has_sidecar(review.new):
        yield _turned_off(
            "the members stop enforcing consensus.rights, so every client that an AuthorizationPolicy admits "
            "can read and change every etcd key",
            "keep the members' access control list, and add each ServiceAccount to consensus.rights",
        )
    else:
        yield _turned_off(
            "every client certificate from the region's CA can read and change every etcd key",
            "keep the members' access control list, and list each client in consensus.rights",
        )


@on_apply
def etcd_access_restricted(review: ObjectReview) -> Iterator[Finding]:
    """Report who keeps which keys when the members start to enforce a list, as in an upgrade from 3.7."""
    if not _updates_workload(review, names.CONSENSUS) or _key_grants(review.old) is not None:
        return
    grants = _key_grants(review.new)
    if grants is None:
        return

    if _accepts_anonymous_clients(review.old):
        clients = "clients without a certificate"
    elif _has_sidecar(review.old):
        clients = "the clients that the mesh admits, and port forwards without a certificate,"
    else:
        clients = "client certificates from the region's CA"
    in_mesh = client_identity.is_trusted_by(review.new)
    remaining = (
        ", ".join(sorted({grant.describe(in_mesh) for grant in grants}))
        or "none of your clients may use a key"
    )
    yield Finding(
        RiskRule.TRAFFIC_DENIED,
        f"{clients} lose their access to all etcd keys, to membership changes and to snapshots. From now on, "
        f"{remaining}. The regional API keeps api/, and the members and the operator keep full access",
        "make sure that consensus.rights lists each of your clients",
    )


@on_apply
def mesh_client_locked_out(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Report the ServiceAccounts that lose their last entry, unless their workloads are deleted too."""
    if not _updates_workload(review, names.CONSENSUS):
        return
    if not (client_identity.is_trusted_by(review.old) and client_identity.is_trusted_by(review.new)):
        return

    old, new = _key_grants(review.old), _key_grants(review.new)
    if old is None or new is None:
        return

    lost = {grant.client for grant in old if "/" in grant.client} - {grant.client for grant in new}
    for client in sorted(lost - client_identity.BUILT_IN_CLIENTS):
        if _has_pods(client, cluster.index(remaining_pods)) or not _has_pods(
            client, cluster.index(deleted_pods)
        ):
            yield Finding(
                RiskRule.TRAFFIC_DENIED,
                f"the ServiceAccount {client} loses access to every etcd key",
                "if a client still uses it, keep an entry with its name and namespace in consensus.rights",
            )


def _has_pods(client: str, pods: PodIndex) -> bool:
    namespace, _, account = client.partition("/")
    return any(pod.service_account == account for pod in pods.by_namespace.get(namespace, ()))


def _key_grants(members: Manifest | None) -> list[_KeyGrant] | None:
    """Return None if the members have no access control list, or if clients can bypass it."""
    if _variable(members, commands.PLAIN_KEYS_VARIABLE) == "true":
        return None
    entries = _variable(members, commands.KEY_PERMISSIONS_VARIABLE)
    return None if entries is None else [_KeyGrant.parse(entry) for entry in entries.split()]


def _accepts_anonymous_clients(members: Manifest | None) -> bool:
    return _variable(members, commands.PLAIN_KEYS_VARIABLE) == "true" and not _has_sidecar(members)


def _has_sidecar(workload: Manifest | None) -> bool:
    return text(workload, "spec", "template", "metadata", "labels", "sidecar.istio.io/inject") == "true"


@on_apply
def image_policy_widened(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated or review.object.name != names.IMAGE_POLICY:
        return

    old, new = _registries_expression(review.old), _registries_expression(review.new)
    if old != new and not isinstance(_parse_json(new), list):
        yield Finding(
            RiskRule.NOT_EVALUATED,
            "the allowed registries were not evaluated, because their expression is not a plain list",
            "check that the expression allows only registries that you trust",
            severity=Severity.WARNING,
        )
        return

    allowed = tuple(f"{registry}/" for registry in string_set(_parse_json(old)))
    added = {registry for registry in string_set(_parse_json(new)) if not f"{registry}/".startswith(allowed)}
    yield from _widened("pods may run images from more registries", added)


def _registries_expression(policy: Manifest | None) -> str:
    for variable in mappings(policy, "spec", "variables"):
        if variable.get("name") == "registries":
            return text(variable, "expression")
    return ""


def _updates_workload(review: ObjectReview, name: str) -> bool:
    is_ours = review.object.name == name and review.object.namespace == names.NAMESPACE
    return is_ours and review.updated and review.is_a(*ROLLED_OUT)


def _variable(workload: Manifest | None, name: str) -> str | None:
    variable = _variable_entry(workload, name)
    return text(variable, "value") if variable else None


def _variable_entry(workload: Manifest | None, name: str) -> Mapping[str, Any]:
    for container in mappings(workload, "spec", "template", "spec", "containers"):
        for variable in mappings(container, "env"):
            if variable.get("name") == name:
                return variable
    return {}


def _parse_json(source: str | None) -> Any:
    try:
        return json.loads(source or "")
    except ValueError:
        return None


@on_apply
def issuer_restricted(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Synth rejects the fleet's own violations, but cannot see the objects that teams create elsewhere."""
    if review.adds(POLICY_BINDING, names.ISSUER_POLICY) and any(
        cluster.previous("Certificate.cert-manager.io")
    ):
        yield Finding(
            RiskRule.ACCESS_REVOKED,
            "teams can no longer get a CA or one of NovaCron's names from security.issuer, or send it their "
            "own CertificateRequests",
            "check their objects outside this fleet; see "
            "docs/guides/certificates.md#share-the-issuer-with-teams",
        )
