"""Rules over the merged settings of one region that neither types nor patterns can state."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator, Mapping
from decimal import Decimal
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import is_reserved
from charts_py.contract.manifest import ObjectId
from charts_py.contract.processes.agent_memory import needed
from charts_py.contract.processes.commands import POD_NAME_VARIABLE, POD_NAMESPACE_VARIABLE
from charts_py.contract.region import FleetSettings, RegionSettings
from charts_py.contract.schema.load import broken_rules
from charts_py.contract.schema.patterns import CIDR, ENDPOINT, QUANTITY
from charts_py.contract.schema.quantity import parse
from charts_py.contract.schema.setting import SettingInfo, info_of, key_of
from charts_py.contract.settings import database_parameters
from charts_py.contract.settings.additions import PATCHES, Additions, PodAdditions
from charts_py.contract.settings.compute import Resources
from charts_py.contract.settings.nodes import Nodes
from charts_py.fleet.positions import Path
from charts_py.fleet.suggestions import nearest

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

LEAST_BYTES = "1Mi"
"""Less is a mistake: the unit is missing, or it is `m`, which means thousandths, and not `M`."""

_LEAST_NANO = parse(LEAST_BYTES).nano
_HIGHEST_PORT = 65535
_LABEL_KEY = re.compile(
    r"([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
)
_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_NOT_TOLD_OF_POD = (("agent",), ("store",))
"""Workloads whose processes need not know their pod's name and namespace."""
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
"""Of taints. The API server refuses others, and the schema of pods doesn't name them."""
_KEYS_OF_BYTES = ("memory", "size", "nodeDisk")
"""Settings whose quantity is an amount of bytes."""


class Finding(NamedTuple):
    path: Path
    """Where, below the object that was checked."""
    message: str
    nearest: str | None = None
    """The value that was probably meant."""
    spans: Path | None = None
    """The mapping whose other values the rule looks at, too; None if it looks at one value only."""


def settings_findings(settings: Any) -> Iterator[Finding]:
    """Every rule that does not hold in a settings object and those below it."""
    for broken in broken_rules(settings):
        yield Finding(broken.path, broken.message, spans=broken.path[:-1])
    values = tuple(_values(settings, ()))
    for path, info, value in values:
        if not isinstance(value, str):
            continue
        if info.pattern == CIDR:
            yield from _network(path, value)
        elif info.pattern == ENDPOINT:
            yield from _endpoint(path, value)
        elif info.pattern == QUANTITY and path[-1] in _KEYS_OF_BYTES and parse(value).nano < _LEAST_NANO:
            digits = re.match(r"[0-9.]+", value)
            meant = f"{digits.group()}Mi" if digits is not None and Decimal(digits.group()) else None
            yield Finding(
                path,
                f"must be at least {LEAST_BYTES}; a number without a unit means bytes, and m means "
                "thousandths of a byte",
                meant,
            )
    for path, _, value in values:
        if isinstance(value, Resources):
            yield from _limits(path, value)
        elif isinstance(value, PodAdditions):
            yield from _keys(path, value)
            yield from _tolerations(path, value)
    if isinstance(settings, Additions):
        yield from _keys((), settings)
        yield from _patches(settings)
    if isinstance(settings, FleetSettings):
        yield from _between_systems(settings)
    if isinstance(settings, RegionSettings) and settings.dwcp.enabled:
        agent, store = settings.agent, settings.store
        yield from _agent_memory(settings, "agent", agent.resources, agent.volume.capacity)
        yield from _agent_memory(settings, "store", store.resources, store.volume.size)


def _between_systems(settings: FleetSettings) -> Iterator[Finding]:
    yield from _public_names(settings)
    yield from _secrets(settings)
    yield from _existing(settings)
    yield from _monitoring(settings)
    yield from _database_parameters(settings)
    yield from _sign_on_groups(settings)
    yield from _host_names(settings)
    if settings.nodes is not None:
        yield from _nodes(settings, settings.nodes)
    if settings.dashboards and not settings.monitoring.prometheus:
        yield Finding(
            ("dashboards",), "dashboards need metrics from Prometheus; set monitoring.prometheus: true"
        )
    if settings.network.api_cidrs and settings.service_mesh.enabled:
        message = (
            "with a service mesh, external clients and load balancers must connect through its gateway; "
            "point them at the gateway and remove this key"
        )
        yield Finding(("network", "apiCIDRs"), message, spans=())
    if settings.federation is not None and settings.api.is_judged:
        message = (
            "canary and blueGreen analyze the pods of a single region and cannot be used with federation; "
            "set the strategy to rolling"
        )
        yield Finding(("api", "strategy"), message, spans=())
    if settings.drill is not None and not settings.backup.enabled:
        yield Finding(
            ("drill",), "a restore test needs a backup; enable backup, or set drill to null for this region"
        )


def _database_parameters(settings: FleetSettings) -> Iterator[Finding]:
    for key, database, problem_of in (
        ("postgresql", settings.postgresql, database_parameters.postgresql_problem),
        ("redis", settings.redis, database_parameters.redis_problem),
    ):
        for name in (database.configuration if database else None) or ():
            if problem := problem_of(name):
                yield Finding((key, "configuration", name), problem)


def _sign_on_groups(settings: FleetSettings) -> Iterator[Finding]:
    """Not a pattern of the setting: an API pod that already has such a group must still start."""
    sign_on = settings.api.sign_on
    for key, groups in (("readers", sign_on.readers), ("admins", sign_on.admins)) if sign_on else ():
        for position, group in enumerate(groups):
            if "," in group or not group or group != group.strip():
                message = (
                    "must be a group name without commas or surrounding spaces, because the proxy separates "
                    "groups with commas. Have your identity provider send group names or IDs instead of LDAP "
                    "DNs. Do not shorten a DN to its CN, which would also match other groups with that CN"
                )
                yield Finding(("api", "signOn", key, position), message)


def _host_names(settings: FleetSettings) -> Iterator[Finding]:
    """A host gets a certificate for its name from the CA that the platform's components trust."""
    first: dict[str, int] = {}
    for position, host in enumerate(settings.store.hosts):
        path: Path = ("store", "hosts", position, "name")
        if is_reserved(host.name):
            yield Finding(path, "this name is reserved for a NovaCron component; use the host's own DNS name")
        elif first.setdefault(host.name, position) != position:
            yield Finding(
                path, f"store.hosts[{first[host.name]}] already has this name; merge the two entries"
            )


def _keys(path: Path, additions: Additions | PodAdditions) -> Iterator[Finding]:
    """Labels by which NovaCron finds its own objects, and variables that it sets, are not the fleet's."""
    for field in ("labels", "annotations"):
        for key in getattr(additions, field):
            if not _LABEL_KEY.fullmatch(key):
                yield Finding(
                    (*path, field, key),
                    "not a valid label or annotation key; valid examples are cost-centre and "
                    "example.com/team",
                )
            elif key == labels.APP or key.startswith(("app.kubernetes.io/", "novacron.io/")):
                yield Finding((*path, field, key), "this key is reserved for NovaCron; use a different key")
    told_of_pod = () if path[-1:] in _NOT_TOLD_OF_POD else (POD_NAME_VARIABLE, POD_NAMESPACE_VARIABLE)
    for name in additions.env if isinstance(additions, PodAdditions) else ():
        if not _VARIABLE.fullmatch(name):
            yield Finding(
                (*path, "env", name),
                "not a valid variable name; use letters, digits and underscores, as in HTTPS_PROXY",
            )
        elif name.startswith("NOVACRON_") or name in told_of_pod:
            yield Finding((*path, "env", name), "this variable is reserved for NovaCron; remove it")


def _tolerations(path: Path, additions: PodAdditions) -> Iterator[Finding]:
    for position, toleration in enumerate(additions.tolerations):
        effect = toleration.get("effect") or _EFFECTS[0]  # without one, all are tolerated
        if effect not in _EFFECTS:
            message = "unknown taint effect; use NoSchedule, PreferNoSchedule or NoExecute"
            place = (*path, "tolerations", position, "effect")
            yield Finding(place, message, nearest(str(effect), _EFFECTS))
        if toleration.get("operator") == "Exists" and toleration.get("value"):
            message = "the operator Exists matches any value; remove the value, or use the operator Equal"
            yield Finding((*path, "tolerations", position, "value"), message)


def _patches(additions: Additions) -> Iterator[Finding]:
    """In a patch, null removes a field."""
    for key, patch in additions.patches.items():
        if patch.get("$patch") == "delete" and key in (f"Namespace/{name}" for name in _OWN_NAMESPACES):
            yield Finding((PATCHES, key), _OWN)
        metadata = patch.get("metadata", {})
        removed: list[Path] = [
            (name,) for name in ("apiVersion", "kind", "metadata") if patch.get(name, "") is None
        ]
        if isinstance(metadata, Mapping) and metadata.get("name", "") is None:
            removed.append(("metadata", "name"))
        for path in removed:
            yield Finding(
                (PATCHES, key, *path), "every object needs this field, so a patch cannot set it to null"
            )
        yield from _directives((PATCHES, key), patch)


_DIRECTIVES = {"$patch": ("delete", "merge", "replace"), "$retainKeys": None}
"""How a patch says what to do with a value, and the words for it; None for a list of keys."""


def _directives(path: Path, patch: Any) -> Iterator[Finding]:
    if not isinstance(patch, Mapping | list):
        return
    for key, entry in patch.items() if isinstance(patch, Mapping) else enumerate(patch):
        here = (*path, key)
        if isinstance(key, int) or not key.startswith("$"):
            yield from _directives(here, entry)
        elif key not in _DIRECTIVES:
            yield Finding(here, f"unknown patch directive; use {' or '.join(_DIRECTIVES)}")
        elif (words := _DIRECTIVES[key]) is None and not isinstance(entry, list):
            yield Finding(here, "must be a list of the keys to keep")
        elif words is not None and entry not in words:
            yield Finding(
                here,
                f"unknown value for this directive; use one of {', '.join(words)}",
                nearest(str(entry), words),
            )


def _public_names(settings: FleetSettings) -> Iterator[Finding]:
    if settings.dns is None or settings.dns.shared is None:
        return
    if settings.dns.provider != "route53":
        message = (
            "external-dns supports latency, weighted and geolocation routing only with Route 53. On "
            "Cloudflare or Google Cloud, create the provider's load balancer and use each region's "
            "api.host as a backend"
        )
        yield Finding(("dns", "shared"), message, spans=("dns",))
    if settings.api.host is None or not settings.service_mesh.enabled:
        message = (
            "a shared host name resolves to each region's own host name; set api.host and enable "
            "serviceMesh, whose gateway serves both names"
        )
        yield Finding(("dns", "shared"), message, spans=())


def _secrets(settings: FleetSettings) -> Iterator[Finding]:
    places = settings.secrets
    if (
        places is not None
        and sum(place is not None for place in (places.aws, places.gcp, places.vault, places.store)) != 1
    ):
        message = (
            "set exactly one of aws, gcp, vault and store; to remove one that is inherited from defaults, "
            "set it to null"
        )
        yield Finding(("secrets",), message, spans=("secrets",))


_OWN_NAMESPACES = (names.NAMESPACE, names.SYSTEM_NAMESPACE)
_OWN = (
    "NovaCron manages this namespace, because its pods depend on the namespace's Pod Security level. "
    "Remove this entry; if the namespace already exists, NovaCron adopts it"
)
_KIND = re.compile(r"[A-Z][A-Za-z0-9]*")


def _existing(settings: FleetSettings) -> Iterator[Finding]:
    for text in settings.existing:
        found = ObjectId.read(text)
        if found is None or not _KIND.fullmatch(found.kind):
            message = (
                "not a valid object reference; use the format that findings use, for example Secret "
                "tools/registry, Namespace tools or BackupStorageLocation.velero.io velero/company"
            )
            yield Finding(("existing", text), message)
        elif found.kind == "Namespace" and found.name in _OWN_NAMESPACES:
            yield Finding(("existing", text), _OWN)


def _monitoring(settings: FleetSettings) -> Iterator[Finding]:
    where = settings.monitoring.namespace
    if where in (*_OWN_NAMESPACES, names.DRILL_NAMESPACE):
        yield Finding(
            ("monitoring", "namespace"),
            "this namespace is reserved for NovaCron; Prometheus cannot run in it",
        )
    brought = settings.add_ons is not None and settings.add_ons.prometheus.managed
    if brought and settings.monitoring.prometheus and where != names.MONITORING_NAMESPACE:
        message = (
            f"the Prometheus add-on is installed in the namespace {names.MONITORING_NAMESPACE}; remove "
            "this key, or set addOns.prometheus.managed: false"
        )
        yield Finding(("monitoring", "namespace"), message, spans=())


def _nodes(settings: FleetSettings, nodes: Nodes) -> Iterator[Finding]:
    if nodes.autoscaler is not None and (reason := settings.cloud.scales_itself):
        yield Finding(("nodes", "autoscaler"), reason, spans=())
    most, planned = sum(group.max_nodes for group in nodes.groups), settings.agent.max_nodes
    if most > planned:
        message = (
            f"the node groups can grow to {most} nodes, but the region is sized for {planned}; lower their "
            "maxNodes, or raise agent.maxNodes"
        )
        yield Finding(("nodes", "groups"), message, spans=())


def _agent_memory(settings: RegionSettings, key: str, resources: Resources, volume: str) -> Iterator[Finding]:
    """Whether an agent may need more memory than its limit: it would be killed again and again.

    key: where the settings of its pod are. volume: how much data it may have.
    """
    streams = settings.dwcp.amst.max_streams
    least = needed(max_streams=streams, volume=volume)
    limit = resources.limits.memory
    if _LEAST_NANO <= parse(limit or resources.requests.memory).nano < least.nano:
        message = (
            f"an agent with {streams} streams (dwcp.amst.maxStreams) and {volume} of data ({key}.volume) "
            f"can use up to {least} of memory; raise {key}.resources.limits.memory to that amount, or "
            "lower those two settings"
        )
        path = (key, "resources", *(("limits",) if limit else ("requests",)), "memory")
        yield Finding(path, message, str(least), spans=())


def _limits(path: Path, resources: Resources) -> Iterator[Finding]:
    for key in ("cpu", "memory"):
        limit, request = getattr(resources.limits, key), getattr(resources.requests, key)
        if limit is not None and parse(limit).nano < parse(request).nano:
            message = f"the limit must not be lower than the request, {request}"
            yield Finding((*path, "limits", key), message, spans=path)


def _network(path: Path, value: str) -> Iterator[Finding]:
    if value == "0.0.0.0/0":
        return
    import ipaddress  # here, because few fleets name networks

    try:
        network = ipaddress.ip_network(value, strict=False)
    except ValueError:
        yield Finding(
            path, "not a valid CIDR: an IPv4 octet is at most 255, and an IPv6 address has eight groups"
        )
        return
    if str(network.network_address) != str(ipaddress.ip_interface(value).ip):
        yield Finding(path, "must be a network address, but has host bits set", str(network))


def _endpoint(path: Path, value: str) -> Iterator[Finding]:
    port = int(value.rpartition(":")[2])
    if not 1 <= port <= _HIGHEST_PORT:
        yield Finding(path, f"the port must be from 1 to {_HIGHEST_PORT}")


def _values(settings: DataclassInstance, path: Path) -> Iterator[tuple[Path, SettingInfo, Any]]:
    """Every value of the settings and of those below them; the entries of a list one by one."""
    for name, key, info in _declared(type(settings)):
        value, here = getattr(settings, name), (*path, key)
        if isinstance(value, tuple):
            yield from (((*here, position), info, item) for position, item in enumerate(value))
            continue
        yield here, info, value
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            yield from _values(value, here)


@cache
def _declared(cls: type[DataclassInstance]) -> tuple[tuple[str, str, SettingInfo], ...]:
    """Name, outside spelling and declaration of each field."""
    return tuple((field.name, key_of(field), info_of(field)) for field in dataclasses.fields(cls))
