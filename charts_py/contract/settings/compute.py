"""Settings for the CPU and memory requests and limits of a container."""

from __future__ import annotations

from dataclasses import dataclass

from charts_py.contract.schema.patterns import QUANTITY
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.schema.setting import optional, setting, settings_class


@settings_class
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


@settings_class
class Resources:
    """Requests and limits of one container."""

    requests: Compute = setting("CPU and memory that the scheduler reserves for the container.")
    limits: Limits = setting("Maximum CPU and memory that the container can use.", default_factory=Limits)

    def manifest(self) -> dict[str, dict[str, str]]:
        """Return the container's `resources`, with quantities in canonical form.

        The memory limit defaults to the request, so that a container is never killed for using memory that
        was reserved for it.
        """
        limits = {"memory": canonical(self.limits.memory or self.requests.memory)}
        if self.limits.cpu is not None:
            limits = {"cpu": canonical(self.limits.cpu), **limits}
        requests = {"cpu": canonical(self.requests.cpu), "memory": canonical(self.requests.memory)}
        return {"requests": requests, "limits": limits}


def compute(cpu: str, memory: str, *, memory_limit: str | None = None) -> Resources:
    """Return `Resources` with these requests. Pass `memory_limit` if it differs from the memory request."""
    return Resources(requests=Compute(cpu=cpu, memory=memory), limits=Limits(memory=memory_limit))
