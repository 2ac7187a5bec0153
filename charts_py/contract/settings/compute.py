"""CPU and memory of a container."""

from __future__ import annotations

from dataclasses import dataclass

from charts_py.contract.schema.patterns import QUANTITY
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.schema.setting import optional, setting


@dataclass(frozen=True, kw_only=True)
class Compute:
    """CPU in cores, memory in bytes, as Kubernetes quantities."""

    cpu: str = setting("CPU request, such as `500m` or `16`.", pattern=QUANTITY)
    memory: str = setting("Memory request, such as `512Mi` or `32Gi`.", pattern=QUANTITY)


@dataclass(frozen=True, kw_only=True)
class Limits:
    """Resource limits of a container."""

    cpu: str | None = optional(
        "CPU limit. It is best left unset, because a limit throttles the container even on an idle node.",
        pattern=QUANTITY,
    )
    memory: str | None = optional(
        "Memory limit. Kubernetes kills a container that exceeds it.", "the memory request", pattern=QUANTITY
    )


@dataclass(frozen=True, kw_only=True)
class Resources:
    """Requests and limits of one container."""

    requests: Compute = setting("CPU and memory that the scheduler reserves for the container.")
    limits: Limits = setting("Maximum CPU and memory that the container can use.", default_factory=Limits)

    def manifest(self) -> dict[str, dict[str, str]]:
        """As the container's `resources`, in canonical spelling. The memory limit is the request unless set,
        so that a container is never killed for memory it was promised."""
        limits = {"memory": canonical(self.limits.memory or self.requests.memory)}
        if self.limits.cpu is not None:
            limits = {"cpu": canonical(self.limits.cpu), **limits}
        requests = {"cpu": canonical(self.requests.cpu), "memory": canonical(self.requests.memory)}
        return {"requests": requests, "limits": limits}


def compute(cpu: str, memory: str, *, memory_limit: str | None = None) -> Resources:
    """Resources with these requests. most: the limit of memory, if that is another."""
    return Resources(requests=Compute(cpu=cpu, memory=memory), limits=Limits(memory=memory_limit))
