"""Keep each team to its own entries of the secret store, whichever objects it writes.

The External Secrets Operator can read every entry. A team could borrow that identity in two ways:

- It names the region's ClusterSecretStore. The `conditions` of NovaCron's store refuse most namespaces, but
  an existing store may admit all of them.
- It creates a SecretStore or a generator without credentials. The operator then uses its own.

An admission policy denies both. Each condition exists in CEL for the cluster, and in Python for synth.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text, value_at
from charts_py.contract.external import ExternalObject
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.admission import forbid_unless, validating_policy
from charts_py.resources.secret_store import HYPHENS, remote_key, separator_after, store_name, team_prefix

GROUP: Final = "external-secrets.io"
GENERATOR_GROUP: Final = "generators.external-secrets.io"

GUIDE: Final = "docs/guides/secrets.md#how-teams-are-separated"
_FOREIGN_ENTRY: Final = (
    "an ExternalSecret that uses the region's secret store can read only its namespace's entries, by name"
)
_WRITES_STORE: Final = (
    "a PushSecret cannot write to the region's secret store, or select ClusterSecretStores by label"
)
_BORROWS_IDENTITY: Final = (
    "without supported credentials of its own, this object could use the identity of the External Secrets "
    "Operator, which can read every team's entries"
)

_ENTRY_SUFFIXES: Final = {"_": "_[a-z0-9-]+", HYPHENS: f"{HYPHENS}[a-z0-9]+(-[a-z0-9]+)*"}
"""The pattern of an entry after its namespace, by separator."""
_VERSION: Final = "[-_/A-Za-z0-9]*"
"""Google's provider puts the version into the entry's path, so it must not have dots."""


class _Login(NamedTuple):
    """A field below `spec` with which the operator uses credentials from the object's own namespace."""

    field: str
    unless: tuple[str, ...] = ()
    """The fields that could replace those credentials with the operator's."""


def _aws(parent: str) -> list[_Login]:
    return [_Login(f"{parent}auth.jwt.serviceAccountRef"), _Login(f"{parent}auth.secretRef")]


def _google(parent: str) -> list[_Login]:
    return [_Login(f"{parent}auth.workloadIdentity"), _Login(f"{parent}auth.secretRef")]


def _vault(parent: str) -> list[_Login]:
    # With `headers`, the "server" could be the cloud's metadata service, which returns the operator's token.
    unless = (f"{parent}headers", f"{parent}auth.iam", f"{parent}auth.gcp")
    kubernetes = f"{parent}auth.kubernetes"
    methods = ("tokenSecretRef", "appRole", "jwt", "cert", "ldap", "userPass")
    return [
        *(_Login(f"{kubernetes}.{each}", unless) for each in ("serviceAccountRef", "secretRef")),
        *(_Login(f"{parent}auth.{each}", (*unless, kubernetes)) for each in methods),
    ]


_LOGINS: Final = {
    "SecretStore": [
        # The kubeconfig of `authRef` can name the operator's token file.
        _Login("provider.kubernetes.auth", ("provider.kubernetes.authRef",)),
        _Login("provider.fake"),
        *_aws("provider.aws."),
        *_google("provider.gcpsm."),
        *_vault("provider.vault."),
    ],
    "ECRAuthorizationToken": _aws(""),
    "STSSessionToken": _aws(""),
    "GCRAccessToken": _google(""),
    "VaultDynamicSecret": _vault("provider."),
}
"""As in External Secrets 2.9. The policy denies any provider or generator that is not listed."""

_KINDS_WITHOUT_FALLBACK: Final = (
    *("ExternalSecret", "PushSecret", "GeneratorState"),
    *("Fake", "MFA", "Password", "SSHKey", "UUID"),
    *("CloudsmithAccessToken", "GithubAccessToken", "GitlabDeployToken", "Grafana", "QuayAccessToken"),
)
"""These kinds need no credentials, or can take them only from their own namespace."""


@dataclass(frozen=True, kw_only=True)
class Limits:
    """The values of the policy that depend on the region. They are its variables, written as JSON."""

    store: str
    prefix: str
    """The start of each team's entries, which continue with the namespace, a separator and the name."""
    others: Mapping[str, Sequence[str]]
    """By namespace, the entries that NovaCron itself reads there, such as a pull secret beside VMs."""

    @property
    def suffix(self) -> str:
        return _ENTRY_SUFFIXES[separator_after(self.prefix)]


def manifests(region: Region, secrets: Sequence[ExternalObject]) -> list[Manifest]:
    """Return the policy and its binding. `secrets` are the Secrets that NovaCron reads from the store."""
    exempt = _platform_namespaces(region)
    by_namespace = group_by(secrets, lambda secret: secret.namespace)
    limits = Limits(
        store=store_name(region),
        prefix=team_prefix(region),
        others={
            namespace: [remote_key(region, secret.name) for secret in group]
            for namespace, group in by_namespace.items()
            if namespace not in exempt
        },
    )
    resources = {GROUP: ["externalsecrets", "pushsecrets", "secretstores"], GENERATOR_GROUP: ["*"]}
    writes = {"apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "scope": "Namespaced"}
    rules = [{"apiGroups": [group], **writes, "resources": each} for group, each in resources.items()]
    expressions = {
        _FOREIGN_ENTRY: _reads_own_entries_cel(limits),
        _WRITES_STORE: _pushes_elsewhere_cel(),
        _BORROWS_IDENTITY: _has_own_login_cel(),
    }
    return validating_policy(
        names.SECRET_STORE_POLICY,
        component="secrets",
        exempt_namespaces=exempt,
        requests={"resourceRules": rules},
        conditions={
            # An object that is older than the policy must be able to lose its finalizers.
            "not-only-deleting": "oldObject == null || !has(oldObject.metadata.deletionTimestamp) "
            "|| object.?spec != oldObject.?spec"
        },
        variables={name: json.dumps(value) for name, value in vars(limits).items()},
        validations=[forbid_unless(rule, f"{message}; see {GUIDE}") for message, rule in expressions.items()],
    )


def _platform_namespaces(region: Region) -> list[str]:
    own = {names.NAMESPACE, names.SYSTEM_NAMESPACE, names.DRILL_NAMESPACE, names.KUBE_NAMESPACE}
    add_ons = {names.ARGOCD_NAMESPACE, names.ISTIO_NAMESPACE, names.VELERO_NAMESPACE}
    return sorted({*own, *add_ons, region.monitoring.namespace})


def problems(limits: Limits, manifest: Manifest) -> Iterator[str]:
    """Yield the reasons for which the policy denies an object of the operator in a team's namespace."""
    identity, spec = ObjectId.of(manifest), mapping(manifest, "spec")
    if identity.kind == "ExternalSecret" and not _reads_own_entries(limits, identity.namespace, spec):
        start = f"{limits.prefix}{identity.namespace}{separator_after(limits.prefix)}"
        yield f"{_FOREIGN_ENTRY}. Their names start with {start}"
    if identity.kind == "PushSecret" and not _pushes_elsewhere(limits, spec):
        yield _WRITES_STORE
    if not _has_own_login(identity.kind, spec):
        yield _BORROWS_IDENTITY


def _reads_own_entries(limits: Limits, namespace: str, spec: Mapping[str, Any]) -> bool:
    data, data_from = mappings(spec, "data"), mappings(spec, "dataFrom")
    stores = [mapping(each, "sourceRef", "storeRef") for each in (*data, *data_from)]
    if not any(_is_store(limits, each) for each in (mapping(spec, "secretStoreRef"), *stores)):
        return True
    if any(each.get("find") is not None for each in data_from):
        return False

    def is_own(remote: Mapping[str, Any]) -> bool:
        key = text(remote, "key")
        is_teams = re.fullmatch(f"{re.escape(limits.prefix + namespace)}{limits.suffix}", key) is not None
        has_plain_version = re.fullmatch(_VERSION, text(remote, "version")) is not None
        return has_plain_version and (is_teams or key in limits.others.get(namespace, ()))

    extracted = [mapping(each, "extract") for each in data_from if each.get("extract") is not None]
    return all(map(is_own, [*(mapping(each, "remoteRef") for each in data), *extracted]))


def _reads_own_entries_cel(limits: Limits) -> str:
    data, data_from = "object.?spec.?data.orValue([])", "object.?spec.?dataFrom.orValue([])"
    uses_store = (
        f"{_is_store_cel('object.?spec.?secretStoreRef')} "
        f"|| ({data} + {data_from}).exists(item, {_is_store_cel('item.?sourceRef.?storeRef')})"
    )
    is_teams = f"remote.key.matches('^' + variables.prefix + request.namespace + '{limits.suffix}$')"
    is_other = "remote.key in variables.others[?request.namespace].orValue([])"
    is_own = f"remote.?version.orValue('').matches('^{_VERSION}$') && ({is_teams} || {is_other})"
    remotes = f"{data}.map(item, item.remoteRef) + {data_from}.map(item, has(item.extract), item.extract)"
    return (
        f"request.kind.kind != 'ExternalSecret' || !({uses_store}) "
        f"|| (!{data_from}.exists(item, has(item.find)) && ({remotes}).all(remote, {is_own}))"
    )


def _pushes_elsewhere(limits: Limits, spec: Mapping[str, Any]) -> bool:
    return not any(
        _is_store(limits, each)
        or (each.get("kind") == "ClusterSecretStore" and each.get("labelSelector") is not None)
        for each in mappings(spec, "secretStoreRefs")
    )


def _pushes_elsewhere_cel() -> str:
    by_label = "store.?kind.orValue('') == 'ClusterSecretStore' && has(store.labelSelector)"
    stores = "object.?spec.?secretStoreRefs.orValue([])"
    is_denied = f"{_is_store_cel('store')} || ({by_label})"
    return f"request.kind.kind != 'PushSecret' || !{stores}.exists(store, {is_denied})"


def _is_store(limits: Limits, reference: Mapping[str, Any]) -> bool:
    return (reference.get("kind"), reference.get("name")) == ("ClusterSecretStore", limits.store)


def _is_store_cel(reference: str) -> str:
    return (
        f"({reference}.?kind.orValue('') == 'ClusterSecretStore' "
        f"&& {reference}.?name.orValue('') == variables.store)"
    )


def _has_own_login(kind: str, spec: Mapping[str, Any]) -> bool:
    def has(field: str) -> bool:
        return value_at(spec, *field.split(".")) is not None

    return kind in _KINDS_WITHOUT_FALLBACK or any(
        has(login.field) and not any(map(has, login.unless)) for login in _LOGINS.get(kind, ())
    )


def _has_own_login_cel() -> str:
    def has(field: str) -> str:
        return f"object.?spec.?{field.replace('.', '.?')}.hasValue()"

    def any_of(logins: Sequence[_Login]) -> str:
        alternatives = []
        for unless, group in group_by(logins, lambda login: login.unless).items():
            present = " || ".join(has(login.field) for login in group)
            alternatives.append(" && ".join([f"({present})", *(f"!{has(field)}" for field in unless)]))
        return " || ".join(alternatives)

    by_kind = [f"(request.kind.kind == '{kind}' && ({any_of(logins)}))" for kind, logins in _LOGINS.items()]
    return " || ".join([f"request.kind.kind in {json.dumps(_KINDS_WITHOUT_FALLBACK)}", *by_kind])
