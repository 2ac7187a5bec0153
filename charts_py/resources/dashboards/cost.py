"""Define the dashboard that estimates a region's monthly cost from the resources that its workloads reserve.

Pods are priced by their requests, because no other pod can reserve that capacity. Volumes are priced by their
size. The metrics come from kube-state-metrics.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.settings.platform import Prices
from charts_py.resources.dashboards.grafana import WINDOW, Dashboard, Panel
from charts_py.resources.monitoring.promql import IN_PLATFORM, select

_OWNED_BY_REPLICA_SET: Final = select("kube_pod_owner", IN_PLATFORM, 'owner_kind="ReplicaSet"')
_OWNED_BY_OTHERS: Final = select("kube_pod_owner", IN_PLATFORM, 'owner_kind!="ReplicaSet"')
_WORKLOAD_OF_POD: Final = (
    # A pod can have several owners, but a join fails unless it has only one workload.
    "topk by (namespace, pod) (1, max by (namespace, pod, workload) ("
    # A ReplicaSet's name is its Deployment's name followed by a hash.
    f'label_replace({_OWNED_BY_REPLICA_SET}, "workload", "$1", "owner_name", "(.+)-[^-]+") '
    f'or label_replace({_OWNED_BY_OTHERS}, "workload", "$1", "owner_name", "(.+)")))'
)

_PHASE: Final = select("kube_pod_status_phase", IN_PLATFORM, 'phase="Running"')
_PVC_SIZE: Final = select("kube_persistentvolumeclaim_resource_requests_storage_bytes", IN_PLATFORM)
_MOUNTED: Final = select("kube_pod_spec_volumes_persistentvolumeclaims_info", IN_PLATFORM)
_WORKLOAD_OF_PVC: Final = (
    "group by (namespace, persistentvolumeclaim, workload) (topk by (namespace, persistentvolumeclaim) (1, "
    f"{_MOUNTED} * on (namespace, pod) group_left (workload) {_WORKLOAD_OF_POD} "
    f"* on (namespace, pod) group_left () max by (namespace, pod) ({_PHASE})))"
)
"""One workload for each PVC, preferably a running one. Several can mount it: CloudNativePG prepares each
instance's volume with a Job.
"""

_GIB: Final = 1024**3


def dashboard(prices: Prices) -> Dashboard:
    """Return the cost dashboard. All amounts are per month, in the currency of `prices`."""
    costs = {
        "CPU": f"{_reserved('cpu')} * {prices.cpu}",
        "memory": f"{_reserved('memory')} * {prices.memory} / {_GIB}",
        "volumes": f"{_volumes()} * {prices.volumes} / {_GIB}",
    }
    unit = f"suffix:{prices.currency}"
    all_costs = " or ".join(
        f'label_replace({cost}, "of", "{resource}", "", "")' for resource, cost in costs.items()
    )
    cpu, memory = _requests("cpu"), _requests("memory")
    cpu_used = select("container_cpu_usage_seconds_total", IN_PLATFORM, 'container!=""')
    memory_used = select("container_memory_working_set_bytes", IN_PLATFORM, 'container!=""')
    return Dashboard(
        name="cost",
        title="NovaCron: monthly cost",
        panels=(
            Panel(
                "Monthly cost at the current size",
                {"per month": f"sum({all_costs})"},
                unit,
                view="figure",
            ),
            Panel(
                "Monthly cost by workload",
                {"{{workload}}": f"sort_desc(sum by (workload) ({all_costs}))"},
                unit,
                view="bars",
            ),
            Panel(
                "Monthly cost by resource",
                {resource: f"sum({cost})" for resource, cost in costs.items()},
                unit,
            ),
            Panel(
                "Monthly cost of unused requests",
                {
                    "CPU": f"clamp_min(sum({cpu}) - sum(rate({cpu_used}[{WINDOW}])), 0) * {prices.cpu}",
                    "memory": f"clamp_min(sum({memory}) - sum({memory_used}), 0) * {prices.memory} / {_GIB}",
                },
                unit,
            ),
        ),
    )


def _requests(resource: str) -> str:
    """Return the query for the requests of running containers. Finished pods are still exported."""
    requests = select("kube_pod_container_resource_requests", IN_PLATFORM, f'resource="{resource}"')
    return f"({requests} and on (namespace, pod) {_PHASE} == 1)"


def _reserved(resource: str) -> str:
    """Return the query for the requested amount of `resource`, by workload."""
    return (
        f"sum by (workload) ({_requests(resource)} * on (namespace, pod) group_left (workload) "
        f"{_WORKLOAD_OF_POD})"
    )


def _volumes() -> str:
    """Return the query for volume sizes by workload. An unmounted PVC also costs, and is listed by name."""
    owned = f"{_PVC_SIZE} * on (namespace, persistentvolumeclaim) group_left (workload) {_WORKLOAD_OF_PVC}"
    unused = f"{_PVC_SIZE} unless on (namespace, persistentvolumeclaim) {_MOUNTED}"
    named = f'label_replace({unused}, "workload", "$1 (no pod)", "persistentvolumeclaim", "(.+)")'
    return f"sum by (workload) ({owned} or {named})"
