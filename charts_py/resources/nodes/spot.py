"""Which pods run on spot nodes, and which never do."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract.clouds import Cloud

_WEIGHT: Final = 50
"""Half of the highest weight, so that spreading over zones and hosts still counts."""


def preferred_affinity(cloud: Cloud) -> dict[str, Any]:
    """The affinity of pods that run there if they can: without spot capacity they run elsewhere."""
    terms = [
        {
            "weight": _WEIGHT,
            "preference": {"matchExpressions": [{"key": each.key, "operator": "In", "values": [each.value]}]},
        }
        for each in cloud.spot_labels
    ]
    return {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}}


def excluding_affinity(cloud: Cloud) -> dict[str, Any]:
    """The affinity of pods that never run on spot nodes; empty where there are none. Not all clouds keep
    other pods away from them by a taint."""
    terms = [{"key": each.key, "operator": "NotIn", "values": [each.value]} for each in cloud.spot_labels]
    if not terms:
        return {}
    required = {"nodeSelectorTerms": [{"matchExpressions": terms}]}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}


def tolerations(cloud: Cloud) -> list[dict[str, str]]:
    """Tolerations of the taints that keep other pods off spot nodes."""
    return [
        {"key": each.key, "operator": "Equal", "value": each.value, "effect": "NoSchedule"}
        for each in cloud.spot_labels
    ]
