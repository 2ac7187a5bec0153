"""Define the Grafana dashboards for the region overview, the operator, etcd, the API and DWCP transfers."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.processes import metrics
from charts_py.resources.dashboards.grafana import WINDOW, Dashboard, Panel
from charts_py.resources.monitoring.promql import IN_PLATFORM, job, quantile, rate, select, series
from charts_py.resources.monitoring.service_levels import remaining_api_budget

_CONTAINER: Final = "namespace, pod, container"

_INTER_REGION_PANEL: Final = Panel(
    "Inter-region throughput",
    {"{{direction}}": rate(metrics.FILE_BYTES, window=WINDOW, by="direction")},
    "Bps",
)


def _certificate_panel(expiry: metrics.Metric) -> Panel:
    queries = {"remaining": f"min({series(expiry)}) - time()"}
    return Panel("Time until the next certificate expires", queries, "s", "figure", no_data_text="no TLS")


def _latency_panel(title: str, duration: metrics.Metric, *shares: float) -> Panel:
    queries = {f"p{share * 100:g}": quantile(share, duration, window=WINDOW) for share in shares}
    return Panel(title, queries, "s")


def overview(*, has_agents: bool) -> Dashboard:
    alerts = select("ALERTS", 'alertname=~"NovaCron.+"')
    up = select("up", 'job=~"novacron-.+"')
    failed = rate(metrics.HTTP_REQUESTS, 'code=~"5.."', window=WINDOW)
    used = select("container_memory_working_set_bytes", IN_PLATFORM, 'container!=""')
    limit = select("kube_pod_container_resource_limits", IN_PLATFORM, 'resource="memory"')
    restarts = select("kube_pod_container_status_restarts_total", IN_PLATFORM)
    return Dashboard(
        name="overview",
        title="NovaCron: overview",
        panels=(
            Panel(
                "Firing and pending alerts",
                {"{{alertname}} ({{alertstate}})": f"max by (alertname, alertstate) ({alerts})"},
                no_data_text="none",
            ),
            Panel("Pods up, by component", {"{{job}}": f"sum by (job) ({up})"}),
            Panel(
                "Region ready (1 = yes, 0 = no)",
                {"ready": f"max({series(metrics.REGION_READY)})"},
                view="figure",
                no_data_text="no operator leader",
            ),
            Panel(
                "etcd quorum (1 = held, 0 = lost)",
                {"quorum held": f"max({series(metrics.QUORUM_HELD)})"},
                view="figure",
                no_data_text="no member is reachable",
            ),
            Panel(
                "API error rate (5xx)",
                {"5xx": f"({failed} or vector(0)) / {rate(metrics.HTTP_REQUESTS, window=WINDOW)}"},
                "percentunit",
            ),
            *((_INTER_REGION_PANEL,) if has_agents else ()),
            Panel(
                "Memory usage relative to limit (top 5 containers)",
                {
                    "{{pod}} {{container}}": f"topk(5, max by ({_CONTAINER}) ({used}) "
                    f"/ max by ({_CONTAINER}) ({limit}))"
                },
                "percentunit",
            ),
            Panel(
                "Container restarts in the last hour",
                {"{{pod}} {{container}}": f"max by ({_CONTAINER}) (increase({restarts}[1h])) > 0"},
                no_data_text="none",
            ),
        ),
    )


OPERATOR: Final = Dashboard(
    name="operator",
    title="NovaCron: operator",
    panels=(
        Panel(
            "Operator leaders (should be 1)",
            {"leaders": f"sum({series(metrics.OPERATOR_LEADS)})"},
            no_data_text="no replica is reachable",
        ),
        Panel(
            "Region ready (1 = yes, 0 = no)",
            {"{{region}}": f"max by (region) ({series(metrics.REGION_READY)})"},
            no_data_text="no operator leader",
        ),
        Panel(
            "Reconciliations by task and outcome",
            {"{{work}} {{outcome}}": rate(metrics.OPERATOR_RUNS, window=WINDOW, by="work, outcome")},
            "ops",
        ),
        Panel(
            "Kubernetes API writes",
            {"{{kind}}": rate(metrics.OPERATOR_WRITES, window=WINDOW, by="kind")},
            "wps",
        ),
        Panel(
            "Watch health (1 = working, 0 = failing)",
            {"{{kind}}": f"min by (kind) ({series(metrics.OPERATOR_WATCHES)})"},
        ),
        Panel(
            "Time until issued certificates expire",
            {"{{secret}}": f"min by (secret) ({series(metrics.ISSUED_CERTIFICATE_EXPIRY)}) - time()"},
            "s",
            view="bars",
            no_data_text="no certificates issued",
        ),
    ),
)


_COMMITS: Final = select(metrics.COMMIT_DURATION.count, job(metrics.COMMIT_DURATION))

CONSENSUS: Final = Dashboard(
    name="consensus",
    title="NovaCron: consensus (etcd)",
    panels=(
        Panel(
            "etcd quorum (1 = held, 0 = lost)",
            {"quorum held": f"max({series(metrics.QUORUM_HELD)})"},
            no_data_text="no member is reachable",
        ),
        Panel(
            "Members by role and reachability",
            {"{{role}}, reachable: {{reachable}}": f"max by (role, reachable) ({series(metrics.MEMBERS)})"},
        ),
        _latency_panel("Commit latency", metrics.COMMIT_DURATION, 0.5, 0.99),
        Panel("Commit rate", {"all members": f"sum(rate({_COMMITS}[{WINDOW}]))"}, "ops"),
        Panel(
            "Member lag behind the leader (Raft entries)",
            {"{{member}}": f"max by (member) ({series(metrics.LAG)})"},
            "short",
        ),
        Panel(
            "Leader changes in the last hour",
            {"changes": f"max(increase({series(metrics.LEADER_CHANGES)}[1h]))"},
        ),
        Panel(
            "Round-trip time between members",
            {"to {{member}}": f"max by (member) ({series(metrics.PEER_RTT)})"},
            "s",
        ),
        Panel(
            "Database size",
            {
                "on disk": f"max({series(metrics.DATABASE_SIZE)})",
                "in use": f"max({series(metrics.DATABASE_IN_USE)})",
            },
            "bytes",
        ),
        Panel(
            "Age of the latest snapshot",
            {"age": f"time() - max({series(metrics.LAST_SNAPSHOT)})"},
            "s",
            view="figure",
            no_data_text="no snapshot",
        ),
        _certificate_panel(metrics.CONSENSUS_CERTIFICATE_EXPIRY),
    ),
)


def _autoscaler(metric: str) -> str:
    matcher = f'horizontalpodautoscaler="{names.API_HPA}"'
    return f"max({select(f'kube_horizontalpodautoscaler_{metric}', matcher)})"


def _deployment(metric: str) -> str:
    matchers = (f'namespace="{names.NAMESPACE}"', f'deployment="{names.API}"')
    return f"max({select(f'kube_deployment_{metric}', *matchers)})"


_API_MATCHERS: Final = (f'namespace="{names.NAMESPACE}"', f'container="{names.API_CONTAINER}"')
_CPU_USED: Final = select("container_cpu_usage_seconds_total", *_API_MATCHERS)
_CPU_REQUESTED: Final = select("kube_pod_container_resource_requests", *_API_MATCHERS, 'resource="cpu"')

API: Final = Dashboard(
    name="api",
    title="NovaCron: API",
    panels=(
        Panel(
            "Request rate by status code",
            {"{{code}}": rate(metrics.HTTP_REQUESTS, window=WINDOW, by="code")},
            "reqps",
        ),
        Panel(
            "Error budget remaining (30 days)",
            {"remaining": remaining_api_budget()},
            "percentunit",
            view="figure",
            no_data_text="needs 30 days of data",
        ),
        _latency_panel("Request latency", metrics.HTTP_DURATION, 0.5, 0.95, 0.99),
        Panel(
            "Request latency by method (p95)",
            {"{{method}}": quantile(0.95, metrics.HTTP_DURATION, window=WINDOW, by="method")},
            "s",
        ),
        Panel(
            "Autoscaler replicas",
            # A federated region has no autoscaler of its own. Karmada scales its Deployment.
            {
                "current": f"{_autoscaler('status_current_replicas')} or {_deployment('status_replicas')}",
                "desired": f"{_autoscaler('status_desired_replicas')} or {_deployment('spec_replicas')}",
                "maximum": _autoscaler("spec_max_replicas"),
            },
        ),
        Panel(
            "CPU usage relative to requests",
            {"all pods": f"sum(rate({_CPU_USED}[{WINDOW}])) / sum({_CPU_REQUESTED})"},
            "percentunit",
        ),
    ),
)


_FILE_RATE: Final = rate(metrics.BLOCK_FILE_BYTES, window=WINDOW, by="direction")
_WIRE_RATE: Final = rate(metrics.BLOCK_WIRE_BYTES, window=WINDOW, by="direction")

DWCP: Final = Dashboard(
    name="dwcp",
    title="NovaCron: transfers between regions",
    panels=(
        Panel(
            "Throughput by peer region",
            {"{{direction}} {{peer}}": rate(metrics.FILE_BYTES, window=WINDOW, by="direction, peer")},
            "Bps",
        ),
        Panel(
            "Transfers finished in the last hour, by outcome",
            {
                "{{direction}} {{outcome}} {{code}}": "sum by (direction, outcome, code) "
                f"(increase({series(metrics.TRANSFERS)}[1h]))"
            },
            no_data_text="no finished transfers",
        ),
        Panel(
            "Transfer bottlenecks",
            {"{{direction}} {{limit}}": rate(metrics.LIMITED_SECONDS, window=WINDOW, by="direction, limit")},
        ),
        Panel(
            "Compression ratio (file bytes per wire byte)",
            {"{{direction}}": f"{_FILE_RATE} / {_WIRE_RATE}"},
        ),
        Panel(
            "Packet loss",
            {"to {{peer}}": f"max by (peer) ({series(metrics.PACKET_LOSS)})"},
            "percentunit",
        ),
        Panel(
            "Round-trip time",
            {"to {{peer}}": f"max by (peer) ({series(metrics.RTT)})"},
            "s",
            no_data_text="no active transfers",
        ),
        Panel(
            "Connections by state",
            {"{{peer}} {{state}}": f"sum by (peer, state) ({series(metrics.CONNECTIONS)})"},
        ),
        Panel(
            "Data streams",
            {"{{direction}} {{peer}}": f"sum by (direction, peer) ({series(metrics.STREAMS)})"},
            no_data_text="no active transfers",
        ),
        Panel(
            "Path MTU and configured MTU",
            {
                "to {{peer}}": f"min by (peer) ({series(metrics.PATH_MTU)})",
                "configured": f"max({series(metrics.CONFIGURED_MTU)})",
            },
            "bytes",
        ),
        Panel(
            "VM replication lag (age of the latest recovery point)",
            {"{{vm}}": f"time() - max by (vm) ({series(metrics.VM_RECOVERY_POINT_TIME)})"},
            "s",
            no_data_text="no replicated VMs",
        ),
        _certificate_panel(metrics.AGENT_CERTIFICATE_EXPIRY),
    ),
)
