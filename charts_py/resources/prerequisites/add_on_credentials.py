"""List the Secrets and cloud identities that a region's add-ons need.

NovaCron generates no ExternalSecret for these Secrets, because Argo CD syncs the add-ons first.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, sequence, text, walk_mappings
from charts_py.contract.external import ExternalObject
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.resources import workload_identity
from charts_py.resources.external_secrets import REGISTRY_SECRET_TYPE
from charts_py.resources.postgresql import archive as postgresql_archive
from charts_py.resources.prerequisites.helm import Chart, Values
from charts_py.resources.prerequisites.region_add_ons import region_add_ons

_NAME_FIELDS: Final = ("existingSecret", "secretName", "envFromSecret", "configSecret", "extraSecretRef")
_OBJECT_FIELDS: Final = ("secretKeyRef", "secretRef")
_LIST_FIELDS: Final = ("secrets", "envFromSecrets")
_PULL_FIELDS: Final = ("imagePullSecrets", "pullSecrets")
"""The values by which the charts refer to a Secret. Helm has only conventions for this."""
_FIELDS: Final = frozenset((*_NAME_FIELDS, *_OBJECT_FIELDS, *_LIST_FIELDS, *_PULL_FIELDS))

_BACKUP_PASSWORD: Final = ExternalObject.secret(
    names.VELERO_PASSWORD_SECRET,
    "you, before Velero starts; use one password in all clusters, and never change it",
    names.VELERO_PASSWORD_KEY,
    namespace=names.VELERO_NAMESPACE,
)
"""Velero reads this Secret by a fixed name, even if the user replaces the chart value that refers to it."""


@dataclass(frozen=True, kw_only=True)
class _Reference:
    name: str
    keys: tuple[str, ...] = ()
    type: str = "Opaque"


def add_on_secrets(region: Region, installed: Mapping[str, Values]) -> Iterator[ExternalObject]:
    """Yield the Secrets that the add-ons read, except those in `existing`.

    `installed` has the final values of each release that Argo CD installs. An add-on that the user
    installs needs the same credentials, so NovaCron's own values stand in for the unknown ones.
    """
    existing = {ObjectId.read(each) for each in region.existing}
    secrets: list[ExternalObject] = []
    for add_on in region_add_ons(region):
        for chart in add_on.charts:
            if chart.release_name in installed:
                values, owner = installed[chart.release_name], f"you, for the {chart.name} chart"
            else:
                values, owner = chart.values(region), f"you, unless your {add_on.name} has other credentials"
            secrets += _secrets(chart, _references(chart, values), owner)
    if region.runtime and region.backup.enabled:
        secrets = [each for each in secrets if each.identity != _BACKUP_PASSWORD.identity]
        secrets.append(_BACKUP_PASSWORD)
    yield from (secret for secret in secrets if secret.identity not in existing)


def _secrets(chart: Chart, references: Iterable[_Reference], owner: str) -> Iterator[ExternalObject]:
    for name, uses in group_by(references, lambda reference: reference.name).items():
        if name:
            keys = sorted({key for use in uses for key in use.keys if key})
            yield ExternalObject.secret(name, owner, *keys, namespace=chart.namespace, type=uses[0].type)


def _references(chart: Chart, values: Values) -> Iterator[_Reference]:
    for path, section in _enabled_sections(values):
        if _FIELDS.isdisjoint(section):
            continue
        for field in _NAME_FIELDS:
            keys = _keys_of_existing_secret(chart, path, section) if field == "existingSecret" else ()
            yield _Reference(name=text(section, field), keys=keys)
        for field in _OBJECT_FIELDS:
            yield _Reference(name=text(section, field, "name"), keys=(text(section, field, "key"),))
        for name in _listed_names(section, _LIST_FIELDS):
            yield _Reference(name=name)
        for name in _listed_names(section, _PULL_FIELDS):
            yield _Reference(name=name, keys=(".dockerconfigjson",), type=REGISTRY_SECRET_TYPE)


def _enabled_sections(values: Values) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the mappings in the values, except those that are off or get their Secret from cert-manager."""
    skipped: list[str] = []
    for path, section in walk_mappings(values):
        is_off = section.get("enabled") is False or section.get("useSecret") is False
        is_issued = "issuerRef" in section or any(
            str(key).startswith("cert-manager.io/") for key in mapping(section, "annotations")
        )
        if is_off or is_issued:
            skipped.append(f"{path}.")
        elif not path.startswith(tuple(skipped)):
            yield path, section


def _keys_of_existing_secret(chart: Chart, path: str, section: Values) -> tuple[str, ...]:
    if chart.name == "velero" and path == "credentials":
        return ("cloud",)
    if path == "grafana.admin":
        return text(section, "userKey") or "admin-user", text(section, "passwordKey") or "admin-password"
    return ()


def _listed_names(section: Values, fields: Iterable[str]) -> list[str]:
    return [text(item) or text(item, "name") for field in fields for item in sequence(section, field)]


def required_identities(region: Region) -> dict[str, str]:
    """Return the permissions of each program that logs in to a service without a Secret of NovaCron's."""
    permissions = {}
    if region.backup.enabled and workload_identity.of_velero(region):
        permissions["Velero"] = "read and write the backup buckets"
    if postgresql_archive.is_used(region) and workload_identity.of_postgresql(region):
        permissions["PostgreSQL"] = "read and write its archive"
    if region.dns is not None and region.dns.provider != "cloudflare":
        permissions["external-dns"] = "change the DNS zone"
    if region.secrets is not None:
        permissions["External Secrets Operator"] = "read the entries in the secret store"
    if region.nodes is not None and region.nodes.autoscaler is not None:
        permissions[region.nodes.autoscaler] = "add and remove nodes"
    return permissions
