"""Build the tolerations that control how soon a pod is replaced when its node stops responding.

After 50 seconds, Kubernetes taints such a node as not ready or unreachable. It evicts a pod when the pod's
toleration of that taint expires, which is after 300 seconds by default (see the DefaultTolerationSeconds
admission plugin).

Deployment pods use a shorter time, because a replacement can run while the old pod still exists. Pods with
their own volume keep the default. Kubernetes does not replace such a pod while it may still be running and
writing, so a shorter time would only kill pods whose node comes back.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from charts_py.contract.scheduling import is_tolerated

TOLERATION_SECONDS: Final = 15
"""Longer than a node takes to restart its kubelet or container runtime."""


def tolerations() -> list[dict[str, Any]]:
    return [
        {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": TOLERATION_SECONDS}
        for key in ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
    ]


def merge_tolerations(
    existing: Iterable[Mapping[str, Any]], added: Iterable[Mapping[str, Any]]
) -> list[Mapping[str, Any]]:
    """Return a pod's tolerations together with those that the fleet file adds.

    If several tolerations match a taint, Kubernetes uses the shortest time. NovaCron's default is therefore
    dropped if the fleet file has a toleration for the same taint.
    """
    added = list(added)
    defaults = tolerations()
    return [*(each for each in existing if each not in defaults or not is_tolerated(each, added)), *added]
