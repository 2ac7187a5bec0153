"""Validation rules for the merged settings of one region that types and patterns cannot express."""

from __future__ import annotations

import dataclasses
import ipaddress
import re
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import TYPE_CHECKING, Any, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import is_reserved
from charts_py.contract.manifest import ObjectId
from charts_py.contract.processes.agent_memory import required_memory
from charts_py.contract.processes.commands import POD_NAME_VARIABLE, POD_NAMESPACE_VARIABLE
from charts_py.contract.region import FleetSettings, RegionSettings
from charts_py.contract.schema.load import rule_violations
from charts_py.contract.schema.patterns import CIDR, ENDPOINT, QUANTITY
from charts_py.contract.schema.quantity import parse
from charts_py.contract.schema.setting import SettingInfo, declared_settings
from charts_py.contract.settings import database_parameters
from charts_py.contract.settings.additions import PATCHES, Additions, PodAdditions
from charts_py.contract.settings.compute import Resources
from charts_py.contract.settings.nodes import Nodes
from charts_py.contract.settings.workloads import Store
from charts_py.contract.third_party import postgresql_major_version
from charts_py.fleet.suggestions import closest_match
from charts_py.inputs.positions import KeyPath

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

MIN_BYTE_QUANTITY = "1Mi"
"""A smaller amount of bytes is a mistake: the unit is missing, or it is `m` (thousandths) instead of `M`."""

_MIN_NANO = parse(MIN_BYTE_QUANTITY).nano
_MAX_PORT = 65535
_LABEL_KEY = re.compile(
    r"([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
)
_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_WORKLOADS_WITHOUT_POD_VARIABLES = (("agent",), ("store",))
"""The workloads that NovaCron does not give the variables with their pod's name and namespace."""
_TAINT_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
"""The valid taint effects. The API server rejects any other, but the pod schema does not list them."""
_BYTE_QUANTITY_KEYS = ("memory", "size", "nodeDisk")
"""The keys of the settings whose quantity is an amount of bytes."""


class BrokenRule(NamedTuple):
    """A violated rule, before its position in the file is known."""

    path: KeyPath
    """The path of the offending value, relative to the object that was checked."""
    message: str
    nearest: str | None = None
    """The value that the user probably meant."""
    scope: KeyPath | None = None
    """The path of the mapping whose other values the rule also inspects. None if it inspects only one
    value.
    """


def settings_findings(settings: FleetSettings) -> Iterator[BrokenRule]:
    for violation in rule_violations(settings):
        yield BrokenRule(violation.path, violation.message, scope=violation.path[:-1])
    values = tuple(_walk_values(settings, ()))
    for path, info, value in values:
        if not isinstance(value, str):
            continue
        if info.pattern == CIDR:
            yield from _check_cidr(path, value)
        elif info.pattern == ENDPOINT:
            yield from _check_endpoint(path, value)
        elif info.pattern == QUANTITY and path[-1] in _BYTE_QUANTITY_KEYS and parse(value).nano < _MIN_NANO:
            digits = re.match(r"[0-9.]+", value)
            suggestion = f"{digits.group()}Mi" if digits is not None and Decimal(digits.group()) else None
            yield BrokenRule(
                path,
                f"must be at least {MIN_BYTE_QUANTITY}; a number without a unit means bytes, and m means "
                "thousandths of a byte",
                suggestion,
            )
    for path, _, value in values:
        if isinstance(value, Resources):
            yield from _check_limits(path, value)
        elif isinstance(value, PodAdditions):
            yield from _check_keys(path, value)
            yield from _check_tolerations(path, value)
    yield from _check_keys((), settings)
    yield from _check_patches(settings)
    yield from _check_feature_dependencies(settings)
    if settings.dwcp.enabled:
        agent, store = settings.agent, settings.store
        yield from _check_agent_memory(settings, "agent", agent.resources, agent.volume.capacity)
        yield from _check_agent_memory(settings, "store", store.resources, store.volume.size)
        yield from _check_quotas(store)


def _check_feature_dependencies(settings: FleetSettings) -> Iterator[BrokenRule]:
    yield from _check_shared_host(settings)
    yield from _check_provider(settings)
    yield from _check_secrets(settings)
    yield from _check_existing(settings)
    yield from _check_monitoring(settings)
    yield from _check_database_parameters(settings)
    yield from _check_postgresql_version(settings)
    yield from _check_sign_on_groups(settings)
    yield from _host_names(settings)
    if settings.nodes is not None:
        yield from _check_nodes(settings, settings.nodes)
    if settings.dashboards and not settings.monitoring.prometheus:
        yield BrokenRule(
            ("dashboards",), "dashboards need metrics from Prometheus; set monitoring.prometheus: true"
        )
    if settings.network.api_cidrs and settings.service_mesh.enabled:
        message = (
            "with a service mesh, external clients and load balancers must connect through its gateway; "
            "point them at the gateway and remove this key"
        )
        yield BrokenRule(("network", "apiCIDRs"), message, scope=())
    if settings.federation is not None and settings.api.is_judged:
        message = (
            "canary and blueGreen analyze the pods of a single region and cannot be used with federation; "
            "set the strategy to rolling"
        )
        yield BrokenRule(("api", "strategy"), message, scope=())
    if settings.redis is not None and settings.redis.users and settings.secrets is None:
        message = "the External Secrets Operator generates the users' passwords; set secrets as well"
        yield BrokenRule(("redis", "users"), message, scope=())
    if settings.drill is not None and not settings.backup.enabled:
        yield BrokenRule(
            ("drill",), "a restore test needs a backup; enable backup, or set drill to null for this region"
        )


def _check_database_parameters(settings: FleetSettings) -> Iterator[BrokenRule]:
    for key, database, problem_of in (
        ("postgresql", settings.postgresql, database_parameters.postgresql_problem),
        ("redis", settings.redis, database_parameters.redis_problem),
    ):
        for name in (database.configuration if database else None) or ():
            if problem := problem_of(name):
                yield BrokenRule((key, "configuration", name), problem)


def _check_postgresql_version(settings: FleetSettings) -> Iterator[BrokenRule]:
    database = settings.postgresql
    if database is None:
        return
    major = postgresql_major_version(database.image)
    if database.upgraded_to not in (None, major):
        message = (
            f"must be the major version of postgresql.image, which is {major or 'unknown'}; see "
            "docs/guides/upgrade-and-rollback.md#upgrade-postgresql"
        )
        yield BrokenRule(("postgresql", "upgradedTo"), message, scope=("postgresql",))


def _check_sign_on_groups(settings: FleetSettings) -> Iterator[BrokenRule]:
    """Check the SSO group names.

    This is not a pattern on the setting, because an API pod that is already configured with such a group must
    still start.
    """
    sign_on = settings.api.sign_on
    for key, groups in (("readers", sign_on.readers), ("admins", sign_on.admins)) if sign_on else ():
        for position, group in enumerate(groups):
            if "," in group or not group or group != group.strip():
                message = (
                    "must be a group name without commas or surrounding spaces, because the proxy separates "
                    "groups with commas. Have your identity provider send group names or IDs instead of LDAP "
                    "DNs. Do not shorten a DN to its CN, which would also match other groups with that CN"
                )
                yield BrokenRule(("api", "signOn", key, position), message)


def _host_names(settings: FleetSettings) -> Iterator[BrokenRule]:
    """A host gets a certificate for its name from the CA that the platform's components trust."""
    first: dict[str, int] = {}
    for position, host in enumerate(settings.store.hosts):
        path: KeyPath = ("store", "hosts", position, "name")
        if is_reserved(host.name):
            yield BrokenRule(
                path, "this name is reserved for a NovaCron component; use the host's own DNS name"
            )
        elif first.setdefault(host.name, position) != position:
            yield BrokenRule(
                path, f"store.hosts[{first[host.name]}] already has this name; merge the two entries"
            )


def _check_quotas(store: Store) -> Iterator[BrokenRule]:
    """A quota for a mistyped group would limit nothing."""
    groups, limited = {host.group for host in store.hosts}, set()
    for position, quota in enumerate(store.quotas or ()):
        path: KeyPath = ("store", "quotas", position, "group")
        if quota.group not in groups:
            yield BrokenRule(path, "no host in store.hosts has this group; set `group` on the hosts to limit")
        elif quota.group in limited:
            yield BrokenRule(path, "this group already has a quota; remove one of the two entries")
        limited.add(quota.group)
        if parse(quota.size).nano < _MIN_NANO:
            yield BrokenRule(
                (*path[:-1], "size"), f"must be at least {MIN_BYTE_QUANTITY}; add a unit such as Gi"
            )


def _check_keys(path: KeyPath, additions: Additions | PodAdditions) -> Iterator[BrokenRule]:
    """Reject invalid keys, the labels by which NovaCron selects objects, and the variables that it sets."""
    for field in ("labels", "annotations"):
        for key in getattr(additions, field):
            if not _LABEL_KEY.fullmatch(key):
                yield BrokenRule(
                    (*path, field, key),
                    "not a valid label or annotation key; valid examples are cost-centre and "
                    "example.com/team",
                )
            elif key == labels.APP or key.startswith(("app.kubernetes.io/", "novacron.io/")):
                yield BrokenRule(
                    (*path, field, key), "this key is reserved for NovaCron; use a different key"
                )
    pod_variables = (
        () if path[-1:] in _WORKLOADS_WITHOUT_POD_VARIABLES else (POD_NAME_VARIABLE, POD_NAMESPACE_VARIABLE)
    )
    for name in additions.env if isinstance(additions, PodAdditions) else ():
        if not _VARIABLE.fullmatch(name):
            yield BrokenRule(
                (*path, "env", name),
                "not a valid variable name; use letters, digits and underscores, as in HTTPS_PROXY",
            )
        elif name.startswith("NOVACRON_") or name in pod_variables:
            yield BrokenRule((*path, "env", name), "this variable is reserved for NovaCron; remove it")


def _check_tolerations(path: KeyPath, additions: PodAdditions) -> Iterator[BrokenRule]:
    for position, toleration in enumerate(additions.tolerations):
        # Without an effect, the toleration matches all effects.
        effect = toleration.get("effect") or _TAINT_EFFECTS[0]
        if effect not in _TAINT_EFFECTS:
            message = "unknown taint effect; use NoSchedule, PreferNoSchedule or NoExecute"
            effect_path = (*path, "tolerations", position, "effect")
            yield BrokenRule(effect_path, message, closest_match(str(effect), _TAINT_EFFECTS))
        if toleration.get("operator") == "Exists" and toleration.get("value"):
            message = "the operator Exists matches any value; remove the value, or use the operator Equal"
            yield BrokenRule((*path, "tolerations", position, "value"), message)


def _check_patches(additions: Additions) -> Iterator[BrokenRule]:
    """Reject patches that delete a managed namespace, nullify a required field, or use invalid directives."""
    for key, patch in additions.patches.items():
        if patch.get("$patch") == "delete" and key in (f"Namespace/{name}" for name in _MANAGED_NAMESPACES):
            yield BrokenRule((PATCHES, key), _MANAGED_NAMESPACE_MESSAGE)
        metadata = patch.get("metadata", {})
        removed: list[KeyPath] = [
            (name,) for name in ("apiVersion", "kind", "metadata") if patch.get(name, "") is None
        ]
        if isinstance(metadata, Mapping) and metadata.get("name", "") is None:
            removed.append(("metadata", "name"))
        for path in removed:
            yield BrokenRule(
                (PATCHES, key, *path), "every object needs this field, so a patch cannot set it to null"
            )
        yield from _check_directives((PATCHES, key), patch)


_DIRECTIVES = {"$patch": ("delete", "merge", "replace"), "$retainKeys": None}
"""The supported patch directives and their allowed values. None means that the value is a list of keys."""


def _check_directives(path: KeyPath, patch: Any) -> Iterator[BrokenRule]:
    if not isinstance(patch, Mapping | list):
        return
    for key, entry in patch.items() if isinstance(patch, Mapping) else enumerate(patch):
        child_path = (*path, key)
        if isinstance(key, int) or not key.startswith("$"):
            yield from _check_directives(child_path, entry)
        elif key not in _DIRECTIVES:
            yield BrokenRule(child_path, f"unknown patch directive; use {' or '.join(_DIRECTIVES)}")
        elif (allowed := _DIRECTIVES[key]) is None and not isinstance(entry, list):
            yield BrokenRule(child_path, "must be a list of the keys to keep")
        elif allowed is not None and entry not in allowed:
            yield BrokenRule(
                child_path,
                f"unknown value for this directive; use one of {', '.join(allowed)}",
                closest_match(str(entry), allowed),
            )


def _check_shared_host(settings: FleetSettings) -> Iterator[BrokenRule]:
    if settings.dns is None or settings.dns.shared is None:
        return
    if settings.dns.provider == "route53" and settings.dns.shared.health_check is None:
        message = (
            "required key is missing: without a health check, Route 53 keeps sending clients to a region "
            "that is down; create one for this region's api.host, and set its ID"
        )
        yield BrokenRule(("dns", "shared", "healthCheck"), message, scope=("dns",))
    if settings.api.host is None or not settings.service_mesh.enabled:
        message = (
            "a shared host name resolves to each region's own host name; set api.host and enable "
            "serviceMesh, whose gateway serves both names"
        )
        yield BrokenRule(("dns", "shared"), message, scope=())


def _check_provider(settings: FleetSettings) -> Iterator[BrokenRule]:
    cloud = settings.cloud
    if settings.disks is not None and not cloud.csi_driver:
        message = (
            "NovaCron generates StorageClasses only for a cloud provider; set provider, or name your own "
            "class in consensus.volume.storageClass and store.volume.storageClass"
        )
        yield BrokenRule(("disks",), message, scope=())

    identities = vars(settings.backup.identity) if settings.backup.identity else {}
    for key, identity in identities.items():
        if identity is None or cloud.identity_method(identity):
            continue
        message = "workload identity needs a cloud provider; set provider, or remove this key"
        if expected := " or ".join(each.description for each in cloud.identity_methods):
            message = f"with provider {settings.provider}, this must be {expected}"
        yield BrokenRule(("backup", "identity", key), message, scope=())


def _check_secrets(settings: FleetSettings) -> Iterator[BrokenRule]:
    secrets = settings.secrets
    if (
        secrets is not None
        and sum(store is not None for store in (secrets.aws, secrets.gcp, secrets.vault, secrets.store)) != 1
    ):
        message = (
            "set exactly one of aws, gcp, vault and store; to remove one that is inherited from defaults, "
            "set it to null"
        )
        yield BrokenRule(("secrets",), message, scope=("secrets",))


_MANAGED_NAMESPACES = (names.NAMESPACE, names.SYSTEM_NAMESPACE)
_MANAGED_NAMESPACE_MESSAGE = (
    "NovaCron manages this namespace, because its pods depend on the namespace's Pod Security level. "
    "Remove this entry; if the namespace already exists, NovaCron adopts it"
)
_KIND = re.compile(r"[A-Z][A-Za-z0-9]*")


def _check_existing(settings: FleetSettings) -> Iterator[BrokenRule]:
    for text in settings.existing:
        identity = ObjectId.read(text)
        if identity is None or not _KIND.fullmatch(identity.kind):
            message = (
                "not a valid object reference; use the format that findings use, for example Secret "
                "tools/registry, Namespace tools or BackupStorageLocation.velero.io velero/company"
            )
            yield BrokenRule(("existing", text), message)
        elif identity.kind == "Namespace" and identity.name in _MANAGED_NAMESPACES:
            yield BrokenRule(("existing", text), _MANAGED_NAMESPACE_MESSAGE)


def _check_monitoring(settings: FleetSettings) -> Iterator[BrokenRule]:
    namespace = settings.monitoring.namespace
    if namespace in (*_MANAGED_NAMESPACES, names.DRILL_NAMESPACE):
        yield BrokenRule(
            ("monitoring", "namespace"),
            "this namespace is reserved for NovaCron; Prometheus cannot run in it",
        )
    is_managed = settings.add_ons is not None and settings.add_ons.prometheus.managed
    if is_managed and settings.monitoring.prometheus and namespace != names.MONITORING_NAMESPACE:
        message = (
            f"the Prometheus add-on is installed in the namespace {names.MONITORING_NAMESPACE}; remove "
            "this key, or set addOns.prometheus.managed: false"
        )
        yield BrokenRule(("monitoring", "namespace"), message, scope=())


def _check_nodes(settings: FleetSettings, nodes: Nodes) -> Iterator[BrokenRule]:
    if nodes.autoscaler is not None and (reason := settings.cloud.no_autoscaler_message):
        yield BrokenRule(("nodes", "autoscaler"), reason, scope=())
    max_nodes, planned = sum(group.max_nodes for group in nodes.groups), settings.agent.max_nodes
    if max_nodes > planned:
        message = (
            f"the node groups can grow to {max_nodes} nodes, but the region is sized for {planned}; "
            "lower their maxNodes, or raise agent.maxNodes"
        )
        yield BrokenRule(("nodes", "groups"), message, scope=())


def _check_agent_memory(
    settings: RegionSettings, key: str, resources: Resources, volume: str
) -> Iterator[BrokenRule]:
    """Report an agent that can need more memory than its limit, because it would be OOM-killed repeatedly.

    Args:
        key: The key of the workload's settings, `agent` or `store`.
        volume: The size of the workload's data volume.
    """
    streams = settings.dwcp.amst.max_streams
    required = required_memory(max_streams=streams, volume=volume)
    limit = resources.limits.memory
    if _MIN_NANO <= parse(limit or resources.requests.memory).nano < required.nano:
        message = (
            f"an agent with {streams} streams (dwcp.amst.maxStreams) and {volume} of data ({key}.volume) "
            f"can use up to {required} of memory; raise {key}.resources.limits.memory to that amount, or "
            "lower those two settings"
        )
        path = (key, "resources", *(("limits",) if limit else ("requests",)), "memory")
        yield BrokenRule(path, message, str(required), scope=())


def _check_limits(path: KeyPath, resources: Resources) -> Iterator[BrokenRule]:
    for key in ("cpu", "memory"):
        limit, request = getattr(resources.limits, key), getattr(resources.requests, key)
        if limit is not None and parse(limit).nano < parse(request).nano:
            message = f"the limit must not be lower than the request, {request}"
            yield BrokenRule((*path, "limits", key), message, scope=path)


def _check_cidr(path: KeyPath, value: str) -> Iterator[BrokenRule]:
    try:
        network = ipaddress.ip_network(value, strict=False)
    except ValueError:
        yield BrokenRule(
            path, "not a valid CIDR: an IPv4 octet is at most 255, and an IPv6 address has eight groups"
        )
        return
    if str(network.network_address) != str(ipaddress.ip_interface(value).ip):
        yield BrokenRule(path, "must be a network address, but has host bits set", str(network))


def _check_endpoint(path: KeyPath, value: str) -> Iterator[BrokenRule]:
    port = int(value.rpartition(":")[2])
    if not 1 <= port <= _MAX_PORT:
        yield BrokenRule(path, f"the port must be from 1 to {_MAX_PORT}")


def _walk_values(settings: DataclassInstance, path: KeyPath) -> Iterator[tuple[KeyPath, SettingInfo, Any]]:
    """Yield every value of `settings` and of its nested settings. List items are yielded individually."""
    for name, key, info in declared_settings(type(settings)):
        value, child_path = getattr(settings, name), (*path, key)
        if isinstance(value, tuple):
            yield from (((*child_path, position), info, item) for position, item in enumerate(value))
            continue
        yield child_path, info, value
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            yield from _walk_values(value, child_path)
