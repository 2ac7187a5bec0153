"""Extract the pod templates, containers and ports of workloads for the validation rules."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Literal

from charts_py.contract.accessors import entries, mapping, mappings, number, string_map, text
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import LONG_RUNNING, WORKLOAD_KINDS
from charts_py.validation.checks.rule import suggest, violation

Role = Literal["main", "sidecar", "init", "ephemeral"]
_ROLES: Final[Mapping[str, Role]] = {
    "initContainers": "init",
    "containers": "main",
    "ephemeralContainers": "ephemeral",
}
CONTAINERS: Final = f"{'|'.join(_ROLES)}[]"
"""The path to all containers of a pod, in the syntax of `walk`."""


@dataclass(frozen=True, kw_only=True)
class Container:
    field: str
    """The container's path in the workload."""
    name: str
    spec: Mapping[str, Any]
    role: Role

    @cached_property
    def ports(self) -> tuple[tuple[str, int, str], ...]:
        """The declared ports as (name, number, protocol). An unnamed port has an empty name."""
        return tuple(
            (text(port, "name"), number(port, "containerPort") or 0, text(port, "protocol") or "TCP")
            for port in mappings(self.spec, "ports")
        )


@dataclass(frozen=True, kw_only=True)
class PodTemplate:
    """The pod template of a workload, or a bare Pod."""

    owner: ObjectId
    field: str
    """The template's path inside the workload; empty for a bare Pod."""
    labels: Mapping[str, str]
    annotations: Mapping[str, str]
    spec: Mapping[str, Any]
    containers: tuple[Container, ...]

    @property
    def namespace(self) -> str:
        return self.owner.namespace

    @property
    def spec_field(self) -> str:
        return f"{self.field}.spec" if self.field else "spec"

    @property
    def long_running(self) -> bool:
        """Whether the pods run indefinitely, unlike those of a Job or a bare Pod."""
        return qualified_kind(self.owner) in LONG_RUNNING

    @cached_property
    def service_account(self) -> str:
        return text(self.spec, "serviceAccountName") or text(self.spec, "serviceAccount") or "default"

    @cached_property
    def ports(self) -> tuple[tuple[str, int, str], ...]:
        """The ports of all containers except init containers. Sidecars are included."""
        running = [container for container in self.containers if container.role != "init"]
        return tuple(port for container in running for port in container.ports)

    def has_port(self, port: str | int, protocol: str | None = None) -> bool:
        return any(
            port == (name if isinstance(port, str) else number_) and protocol in (None, port_protocol)
            for name, number_, port_protocol in self.ports
        )

    def check_container(self, owner: ObjectId, field: str, name: str) -> Iterator[Finding]:
        """Yield a finding if the pod has no container with the name in `field` of `owner`."""
        names = [container.name for container in self.containers]
        if name not in names:
            problem = f"{self.owner} has no container {name!r}{suggest(name, names)}"
            fix = "correct the name"
            yield violation(owner, field, problem, fix, target=self.owner, missing=name, candidates=names)

    def port_list(self) -> str:
        return format_ports((name, port) for name, port, _ in self.ports)


def format_ports(ports: Iterable[tuple[str, int | None]]) -> str:
    return ", ".join(f"{port} ({name})" if name else str(port) for name, port in ports) or "none"


def pod_template(owner: ObjectId, manifest: Manifest) -> PodTemplate | None:
    """Return the pod template of `manifest`, or None if the object creates no pods."""
    kind = WORKLOAD_KINDS.get(qualified_kind(owner))
    return None if kind is None else _template_at(kind.template, owner, manifest)


def embedded_pod_template(owner: ObjectId, manifest: Manifest) -> PodTemplate | None:
    """Return the pod template of a kind that is not in `WORKLOAD_KINDS`, such as a Knative Service."""
    if qualified_kind(owner) in WORKLOAD_KINDS:
        return None
    pod = _template_at(("spec", "template"), owner, manifest)
    return pod if pod is not None and pod.containers else None


def _template_at(path: tuple[str, ...], owner: ObjectId, manifest: Manifest) -> PodTemplate | None:
    template = mapping(manifest, *path)
    spec = mapping(template, "spec")
    if not spec:
        return None
    field = ".".join(path)
    return PodTemplate(
        owner=owner,
        field=field,
        labels=string_map(template, "metadata", "labels"),
        annotations=string_map(template, "metadata", "annotations"),
        spec=spec,
        containers=tuple(_containers(spec, f"{field}.spec" if field else "spec")),
    )


def _containers(spec: Mapping[str, Any], field: str) -> Iterator[Container]:
    for key, role in _ROLES.items():
        for container_field, container in entries(spec, f"{key}[]", field):
            is_sidecar = role == "init" and container.get("restartPolicy") == "Always"
            yield Container(
                field=container_field,
                name=text(container, "name"),
                spec=container,
                role="sidecar" if is_sidecar else role,
            )
