"""Define the resource requests, replicas and disruption budgets that the add-on charts lack by default.

There are no limits, because the memory of a controller grows with the cluster. There are no PriorityClasses,
because NovaCron's own are synced after the add-ons, and GKE restricts the built-in ones to `kube-system`.

Prometheus, Alertmanager and Grafana get no values here. Without a volume, any change to their pods erases
their metrics, silences and manually created dashboards. With a volume, a second pod needs a second volume.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract.accessors import mapping
from charts_py.resources import pods
from charts_py.resources.nodes import lost_node
from charts_py.resources.prerequisites.helm import Values

_INDIVISIBLE: Final = frozenset({"affinity", "pdb", "podDisruptionBudget", "resources"})
"""Keys whose merged value can be invalid, such as NovaCron's request with a lower limit from the user."""

_ONE_AT_A_TIME: Final[Values] = {"maxUnavailable": 1}
_BUDGET: Final[Values] = {"enabled": True, **_ONE_AT_A_TIME}


def _requests(cpu: str, memory: str) -> Values:
    return {"resources": {"requests": {"cpu": cpu, "memory": memory}}}


_SPREAD: Final[Values] = {"affinity": pods.prefer_apart({}, "pod-template-hash")}
"""Separates the pods of one ReplicaSet, whichever labels the chart gives them."""

_SMALL: Final = _requests("50m", "64Mi")
_MEDIUM: Final = _requests("100m", "128Mi")
_PER_NODE: Final = _requests("10m", "32Mi")
"""A DaemonSet's new pods must fit on nodes that are already full."""

_TWO_PODS: Final[Values] = {"replicaCount": 2, **_SPREAD}
_TWO_PODS_WITH_BUDGET: Final[Values] = {**_TWO_PODS, "podDisruptionBudget": _BUDGET}
_METRICS_API: Final[Values] = {"replicas": 2, "podDisruptionBudget": _BUDGET, **_SPREAD}

_BY_CHART: Final[Mapping[str, Values]] = {
    "argo-rollouts": {"controller": {**_MEDIUM, **_SPREAD, "pdb": _BUDGET}},
    "cert-manager": {
        **_MEDIUM,
        **_TWO_PODS_WITH_BUDGET,
        "webhook": {**_SMALL, **_TWO_PODS_WITH_BUDGET},
        "cainjector": {**_requests("50m", "128Mi"), **_TWO_PODS_WITH_BUDGET},
    },
    # The operator performs failover, so it must outlive the zone of the primary. The chart has no budget.
    "cloudnative-pg": {**_requests("200m", "256Mi"), **_TWO_PODS},
    "external-dns": _SMALL,
    "external-secrets": {**_MEDIUM, "webhook": {**_SMALL, **_TWO_PODS_WITH_BUDGET}, "certController": _SMALL},
    "gateway": {"autoscaling": {"minReplicas": 2}, "podDisruptionBudget": _ONE_AT_A_TIME, **_SPREAD},
    # The chart adds a budget if there are two pods. A value under `pilot` would override the user's.
    "istiod": {"autoscaleMin": 2, **_SPREAD},
    "kube-prometheus-stack": {
        "prometheusOperator": _MEDIUM,
        # The alerts about a lost node need these metrics. A second pod would duplicate every series.
        "kube-state-metrics": {**_requests("50m", "128Mi"), "tolerations": lost_node.tolerations()},
        "prometheus-node-exporter": _PER_NODE,
    },
    "metrics-server": _METRICS_API,
    "opentelemetry-operator": {"manager": _MEDIUM},
    # The plugin supports only one pod, and the operator performs no failover while that pod is unreachable.
    "plugin-barman-cloud": {**_MEDIUM, "tolerations": lost_node.tolerations()},
    "prometheus-adapter": {**_MEDIUM, **_METRICS_API},
    "snapshot-controller": {"controller": {**_SMALL, **_TWO_PODS, "pdb": _ONE_AT_A_TIME}},
    "velero": {**_requests("100m", "256Mi"), "nodeAgent": _PER_NODE},
    "vertical-pod-autoscaler": {"recommender": _requests("50m", "256Mi")},
}
"""The values by chart name. Istio's CNI plugin and the Redis operator already have requests."""


def default_values(chart: str, user_values: Values) -> dict[str, Any]:
    """Return a chart's values, without those that would conflict with the user's."""
    values = _without_conflicts(_BY_CHART.get(chart, {}), user_values, mapping(user_values, "global"))
    # An autoscaler's minimum must not exceed its maximum.
    if mapping(user_values, "autoscaling").get("maxReplicas") == 1:
        values.pop("autoscaling", None)
    if 1 in (user_values.get("autoscaleMax"), mapping(user_values, "pilot").get("autoscaleMax")):
        values.pop("autoscaleMin", None)
    return values


def _without_conflicts(defaults: Values, user_values: Values, user_globals: Values) -> dict[str, Any]:
    result = {}
    for key, value in defaults.items():
        if key in _INDIVISIBLE:
            if key not in user_values and key not in user_globals:
                result[key] = value
        elif isinstance(value, Mapping):
            result[key] = _without_conflicts(value, mapping(user_values, key), user_globals)
        else:
            result[key] = value
    return result
