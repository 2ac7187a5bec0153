"""Validate PostgreSQL's parameters for a pod that CloudNativePG 1.30 runs.

The operator's rules are in `internal/webhook/v1/cluster_webhook.go` and `pkg/postgres/configuration.go`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import third_party
from charts_py.contract.accessors import integer, mapping, string_map, text, value_at
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.quantity import parse_quantity
from charts_py.fleet.databases.catalog import Catalog, Mistake, load_catalog
from charts_py.fleet.databases.postgresql import BYTES, parse_boolean, rejection, size_in_bytes
from charts_py.fleet.suggestions import closest_match

STARTUP_DEFAULTS: Final = {
    "dynamic_shared_memory_type": "posix",
    "max_replication_slots": "32",
    "max_worker_processes": "32",
    "shared_memory_type": "mmap",
    "wal_level": "logical",
    "wal_log_hints": "on",
}
"""The operator's defaults for parameters that need a restart."""

_NOT_IN_MINIMAL_IMAGE: Final = ("pgaudit", "pg_failover_slots")
_MANAGED_EXTENSIONS: Final = ("auto_explain", "pg_stat_statements", *_NOT_IN_MINIMAL_IMAGE)
_WAL_SIZES: Final = {"min_wal_size": "80MB", "max_wal_size": "1GB"}
_ALLOCATIONS: Final = ("_buffers", "work_mem", "min_dynamic_shared_memory")
"""The name endings of the parameters that allocate memory. Other sizes are estimates or limit files."""
_REJECTS: Final = "CloudNativePG rejects the Cluster"


@dataclass(frozen=True, kw_only=True)
class Server:
    """The parameters of a Cluster, and the parts of it that decide whether they work."""

    parameters: Mapping[str, str]
    image: str
    """Empty if the operator or a catalog chooses it."""
    resources: Mapping[str, Any]
    section: str
    """The key under which the user sets `resources`, for messages."""
    has_replicas: bool = True
    archives_wal: bool = True
    adds_extensions: bool = False
    """Whether further images provide extensions."""

    @classmethod
    def of_cluster(cls, cluster: Manifest) -> Server:
        return cls(
            parameters=string_map(cluster, "spec", "postgresql", "parameters"),
            image=text(cluster, "spec", "imageName"),
            resources=mapping(cluster, "spec", "resources"),
            section="spec",
            has_replicas=integer(cluster, "spec", "instances", default=1) > 1,
            archives_wal=text(cluster, "metadata", "annotations", "cnpg.io/skipWalArchiving") != "enabled",
            adds_extensions=bool(value_at(cluster, "spec", "postgresql", "extensions")),
        )


def preloaded_extensions(names: Iterable[str]) -> set[str]:
    """Return the libraries that the operator preloads because one of their parameters is set."""
    return {name.partition(".")[0] for name in names if "." in name}.intersection(_MANAGED_EXTENSIONS)


def mistakes(server: Server) -> Iterator[Mistake]:
    catalog = load_catalog("PostgreSQL", Image.parse(server.image).tag)
    is_known_server = catalog.describes(server.image, third_party.POSTGRESQL)
    for name, value in server.parameters.items():
        if message := rejection(catalog, name, value) or _missing_extension(name, server):
            yield Mistake(name=name, message=message, is_fatal=is_known_server)
        elif message := _webhook_problem(name, server) or _buffers_problem(name, value, server):
            yield Mistake(name=name, message=message, is_fatal=True)
        elif message := _misspelled_extension(name) or _memory_problem(catalog, name, value, server):
            yield Mistake(name=name, message=message, is_fatal=False)


def _missing_extension(name: str, server: Server) -> str | None:
    prefix, dot, _ = name.partition(".")
    is_minimal = "minimal" in Image.parse(server.image).tag.split("-") and not server.adds_extensions
    if dot and prefix in _NOT_IN_MINIMAL_IMAGE and is_minimal:
        return (
            f"makes CloudNativePG preload {prefix}, which the minimal image lacks, so PostgreSQL cannot "
            "start; use a standard image"
        )
    return None


def _misspelled_extension(name: str) -> str | None:
    prefix, dot, rest = name.partition(".")
    if not dot:
        return None
    nearest = closest_match(prefix, _MANAGED_EXTENSIONS)
    # A larger difference is more likely another prefix, such as `audit` or `pg_stat_plans`.
    if nearest and nearest != prefix and abs(len(nearest) - len(prefix)) <= 1:
        return f"CloudNativePG loads no extension for the prefix {prefix}; did you mean {nearest}.{rest}?"
    return None


def _webhook_problem(name: str, server: Server) -> str | None:
    configuration = server.parameters
    value = configuration[name]
    is_valid_minimal = value == "minimal" and not (server.has_replicas or server.archives_wal)
    if name == "wal_level" and value not in ("logical", "replica") and not is_valid_minimal:
        return f"{_REJECTS} with this value; use logical or replica"
    if name == "wal_log_hints" and server.has_replicas and not parse_boolean(value):
        return f"{_REJECTS} if it has replicas and this parameter is off; remove it"
    has_feedback = parse_boolean(configuration.get("hot_standby_feedback", "off"))
    if name.startswith("pg_failover_slots.") and not has_feedback:
        return f'{_REJECTS} without standby feedback; add hot_standby_feedback: "on"'

    if name in _WAL_SIZES:
        minimum, maximum = (configuration.get(key, default) for key, default in _WAL_SIZES.items())
        if _webhook_size(minimum) >= _webhook_size(maximum) > 0:
            return f"{_REJECTS}; set min_wal_size (now {minimum}) below max_wal_size (now {maximum})"
    return None


def _webhook_size(value: str) -> float:
    """Return the bytes, or 0 for a malformed value. Unlike PostgreSQL, the webhook always defaults to MB."""
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?) *([kMGT]?B)?", value)
    return float(match[1]) * BYTES[match[2] or "MB"] if match else 0


def _buffers_problem(name: str, value: str, server: Server) -> str | None:
    request = value_at(server.resources, "requests", "memory")
    if name != "shared_buffers" or not _bytes(request):
        return None
    amounts = {**mapping(server.resources, "limits"), **mapping(server.resources, "requests")}
    huge_pages = [amount for key, amount in amounts.items() if str(key).startswith("hugepages-")]
    sizes = map(_bytes, (request, *huge_pages))
    if all(size is not None and _webhook_size(value) > size for size in sizes):
        fix = f"lower it, or raise {server.section}.resources.requests.memory"
        if value.isdigit():
            fix = "add a unit, because CloudNativePG reads a plain number as MB"
        return f"exceeds the pod's memory request of {request}, so {_REJECTS}; {fix}"
    return None


def _bytes(quantity: object) -> int | None:
    nano = parse_quantity(quantity)
    return None if nano is None else nano // 10**9


def _memory_problem(catalog: Catalog, name: str, value: str, server: Server) -> str | None:
    parameter = catalog.parameters.get(name.lower())
    limit = value_at(server.resources, "limits", "memory")
    if parameter is None or not parameter.unit or (limit_bytes := _bytes(limit)) is None:
        return None
    excess = size_in_bytes(parameter, value) - limit_bytes
    fix = f"lower it, or raise the memory in {server.section}.resources"
    if name.lower().endswith(_ALLOCATIONS) and excess >= 0:
        return f"does not fit in the pod's memory limit of {limit}, so Kubernetes can kill the server; {fix}"
    if name.lower() == "effective_cache_size" and excess > 0:
        return f"exceeds the pod's memory limit of {limit}, so the planner overestimates the cache; {fix}"
    return None
