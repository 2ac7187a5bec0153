"""How soon a pod is replaced when its node no longer answers.

After 50 seconds Kubernetes gives such a node one of two taints. A pod is deleted when the time is over for
which it tolerates that taint: 300 seconds if the pod says nothing (see DefaultTolerationSeconds, a plugin of
the API server).

Pods of Deployments say less, because a new one can run beside the old one. Pods with a volume of their own
say nothing. Kubernetes makes no second one while the first may still run and write, so haste would only end
those whose node comes back.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

TOLERATION_SECONDS: Final = 15
"""Longer than a node needs to restart its kubelet or its container runtime."""

_EFFECT: Final = "NoExecute"


def tolerations() -> list[dict[str, Any]]:
    return [
        {"key": key, "operator": "Exists", "effect": _EFFECT, "tolerationSeconds": TOLERATION_SECONDS}
        for key in ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
    ]


def merge_tolerations(
    existing: Iterable[Mapping[str, Any]], added: Iterable[Mapping[str, Any]]
) -> list[Mapping[str, Any]]:
    """A pod's tolerations with those that the fleet adds. Of several times for one taint Kubernetes takes the
    shortest, so ours go where the fleet has one."""
    added = list(added)
    defaults = tolerations()
    return [*(each for each in existing if each not in defaults or not _is_overridden(each, added)), *added]


def _is_overridden(default: Mapping[str, Any], added: Iterable[Mapping[str, Any]]) -> bool:
    """Whether one of `added` fits the same taint. One without a key fits all, and without an effect each."""
    return any(
        (each.get("key") or default["key"]) == default["key"] and (each.get("effect") or _EFFECT) == _EFFECT
        for each in added
    )
