"""Rules for the memory and the volumes that NovaCron's own workloads need."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, number, text, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.processes.agent_memory import required_memory
from charts_py.contract.processes.consensus_memory import MIN_MEMORY_BYTES, MIN_VOLUME_BYTES
from charts_py.contract.schema.quantity import Quantity, parse_quantity
from charts_py.validation.agent_config import agent_settings, why_unreadable
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.consensus import is_consensus
from charts_py.validation.schemas.check import field_name


class _Size(NamedTuple):
    field: str
    text: str
    nano: int


@rule("consensus-member-too-small", RuleSeverity.ADVICE)
def consensus_member_too_small(view: ClusterView) -> Iterator[Finding]:
    """Every etcd member has enough memory and disk space for the largest values of the consensus API."""
    min_memory, min_volume = (
        Quantity(nano=count * 10**9, binary=True) for count in (MIN_MEMORY_BYTES, MIN_VOLUME_BYTES)
    )
    for pod in filter(is_consensus, view.pods):
        memory, volume = _memory_limit(pod), _data_volume(view, pod)
        if memory is not None and memory.nano < min_memory.nano:
            problem = (
                f"a consensus member limited to {memory.text} of memory can be OOM-killed by about a hundred "
                "large values"
            )
            yield violation(pod.owner, memory.field, problem, f"raise the limit to {min_memory}")
        if volume is not None and volume.nano < min_volume.nano:
            problem = f"a consensus volume of {volume.text} has no space for snapshots"
            fix = f"raise it to {min_volume}. Existing volumes are expanded if their StorageClass allows it"
            yield violation(pod.owner, volume.field, problem, fix)


@rule("agent-memory-too-low", RuleSeverity.ADVICE)
def agent_memory_too_low(view: ClusterView) -> Iterator[Finding]:
    """The memory limits of the node agents and the replica store cover their streams and their data."""
    config_map = view.get("ConfigMap", names.NAMESPACE, names.DWCP_CONFIG)
    if config_map and (reason := why_unreadable(text(config_map, "data", names.DWCP_CONFIG_FILE))):
        problem = f"the agents' memory limits were not checked, because {reason}"
        field = field_name(["data", names.DWCP_CONFIG_FILE])
        yield violation(ObjectId.of(config_map), field, problem, "correct the file")

    for pod in view.pods:
        if pod.namespace != names.NAMESPACE or pod.owner.name not in (names.DWCP, names.DWCP_STORE):
            continue
        memory, volume, streams = _memory_limit(pod), _data_volume(view, pod), _max_streams(view, pod)
        if memory is None or volume is None or streams is None:
            continue
        required = required_memory(max_streams=streams, volume=volume.text)
        if memory.nano < required.nano:
            problem = (
                f"an agent with {streams} streams and {volume.text} of data can use up to {required} of "
                f"memory, but its limit is {memory.text}"
            )
            yield violation(pod.owner, memory.field, problem, "raise the limit")


def _size(field: str, value: object) -> _Size | None:
    nano = parse_quantity(value)
    return None if nano is None else _Size(field, str(value), nano)


def _memory_limit(pod: PodTemplate) -> _Size | None:
    """Return the limit of the container that mounts the data volume."""
    for container in pod.containers:
        mounts = [text(mount, "name") for mount in mappings(container.spec, "volumeMounts")]
        if container.role == "main" and "data" in mounts:
            limit = mapping(container.spec, "resources", "limits").get("memory")
            return _size(f"{container.field}.resources.limits.memory", limit)
    return None


def _data_volume(view: ClusterView, pod: PodTemplate) -> _Size | None:
    candidates: list[tuple[str, object]] = []
    for field, claim in walk(view.by_id[pod.owner], "spec.volumeClaimTemplates[]"):
        if text(claim, "metadata", "name") == "data":
            candidates += walk(claim, "spec.resources.requests.storage", field)
    for field, volume in walk(pod.spec, "volumes[]", pod.spec_field):
        if text(volume, "name") == "data":
            paths = "emptyDir.sizeLimit ephemeral.volumeClaimTemplate.spec.resources.requests.storage"
            candidates += walk(volume, paths, field)
    return next(filter(None, (_size(*candidate) for candidate in candidates)), None)


def _max_streams(view: ClusterView, pod: PodTemplate) -> int | None:
    for _, name in walk(pod.spec, "volumes[].configMap.name"):
        for content in mapping(view.get("ConfigMap", pod.namespace, str(name)), "data").values():
            streams = number(agent_settings(str(content)), "amst", "maxStreams")
            if streams is not None:
                return streams
    return None
