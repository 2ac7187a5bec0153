"""What the dashboards of a region ask: is a part of it well, and if not, where to look?"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.processes import metrics
from charts_py.resources.dashboards.grafana import WINDOW, Board, Panel
from charts_py.resources.monitoring.promql import OURS, job, of, quantile, rate, select
from charts_py.resources.monitoring.service_levels import BUDGET, failed_requests

_CONTAINER: Final = "namespace, pod, container"

_BETWEEN_REGIONS: Final = Panel(
    "Inter-region throughput",
    {"{{direction}}": rate(metrics.FILE_BYTES, window=WINDOW, by="direction")},
    "Bps",
)


def overview(*, agents: bool) -> Board:
    alerts = select("ALERTS", 'alertname=~"NovaCron.+"')
    answering = select("up", 'job=~"novacron-.+"')
    failed = rate(metrics.HTTP_REQUESTS, 'code=~"5.."', window=WINDOW)
    used = select("container_memory_working_set_bytes", OURS, 'container!=""')
    limit = select("kube_pod_container_resource_limits", OURS, 'resource="memory"')
    restarts = select("kube_pod_container_status_restarts_total", OURS)
    return Board(
        name="overview",
        title="NovaCron: overview",
        panels=(
            Panel(
                "Firing and pending alerts",
                {"{{alertname}} ({{alertstate}})": f"max by (alertname, alertstate) ({alerts})"},
                nothing="none",
            ),
            Panel("Pods up, by component", {"{{job}}": f"sum by (job) ({answering})"}),
            Panel(
                "Region ready (1 = yes, 0 = no)",
                {"ready": f"max({of(metrics.REGION_READY)})"},
                view="figure",
                nothing="no operator leader",
            ),
            Panel(
                "etcd quorum (1 = held, 0 = lost)",
                {"quorum held": f"max({of(metrics.QUORUM_HELD)})"},
                view="figure",
                nothing="no member is reachable",
            ),
            Panel(
                "API error rate (5xx)",
                {"5xx": f"({failed} or vector(0)) / {rate(metrics.HTTP_REQUESTS, window=WINDOW)}"},
                "percentunit",
            ),
            *((_BETWEEN_REGIONS,) if agents else ()),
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
                nothing="none",
            ),
        ),
    )


OPERATOR: Final = Board(
    name="operator",
    title="NovaCron: operator",
    panels=(
        Panel(
            "Operator leaders (should be 1)",
            {"leaders": f"sum({of(metrics.OPERATOR_LEADS)})"},
            nothing="no replica is reachable",
        ),
        Panel(
            "Region ready (1 = yes, 0 = no)",
            {"{{region}}": f"max by (region) ({of(metrics.REGION_READY)})"},
            nothing="no operator leader",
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
            {"{{kind}}": f"min by (kind) ({of(metrics.OPERATOR_WATCHES)})"},
        ),
        Panel(
            "Time until issued certificates expire",
            {"{{secret}}": f"min by (secret) ({of(metrics.CERTIFICATES_END)}) - time()"},
            "s",
            view="bars",
            nothing="no certificates issued",
        ),
    ),
)


_COMMITS: Final = select(metrics.COMMIT_DURATION.count, job(metrics.COMMIT_DURATION))

CONSENSUS: Final = Board(
    name="consensus",
    title="NovaCron: consensus (etcd)",
    panels=(
        Panel(
            "etcd quorum (1 = held, 0 = lost)",
            {"quorum held": f"max({of(metrics.QUORUM_HELD)})"},
            nothing="no member is reachable",
        ),
        Panel(
            "Members by role and reachability",
            {"{{role}}, reachable: {{reachable}}": f"max by (role, reachable) ({of(metrics.MEMBERS)})"},
        ),
        Panel(
            "Commit latency",
            {
                f"p{share * 100:g}": quantile(share, metrics.COMMIT_DURATION, window=WINDOW)
                for share in (0.5, 0.99)
            },
            "s",
        ),
        Panel("Commit rate", {"all members": f"sum(rate({_COMMITS}[{WINDOW}]))"}, "ops"),
        Panel(
            "Member lag behind the leader (Raft entries)",
            {"{{member}}": f"max by (member) ({of(metrics.LAG)})"},
            "short",
        ),
        Panel(
            "Leader changes in the last hour",
            {"changes": f"max(increase({of(metrics.LEADER_CHANGES)}[1h]))"},
        ),
        Panel(
            "Round-trip time between members",
            {"to {{member}}": f"max by (member) ({of(metrics.PEER_RTT)})"},
            "s",
        ),
        Panel(
            "Database size",
            {"on disk": f"max({of(metrics.DATABASE_SIZE)})", "in use": f"max({of(metrics.DATABASE_IN_USE)})"},
            "bytes",
        ),
        Panel(
            "Age of the latest snapshot",
            {"age": f"time() - max({of(metrics.LAST_SNAPSHOT)})"},
            "s",
            view="figure",
            nothing="no snapshot",
        ),
        Panel(
            "Time until the next certificate expires",
            {"remaining": f"min({of(metrics.CERTIFICATE_END)}) - time()"},
            "s",
            view="figure",
            nothing="no TLS",
        ),
    ),
)


_AUTOSCALER: Final = f'horizontalpodautoscaler="{names.API_HPA}"'
_OF_API: Final = (f'namespace="{names.NAMESPACE}"', f'container="{names.API_CONTAINER}"')
_USED: Final = select("container_cpu_usage_seconds_total", *_OF_API)
_REQUESTED: Final = select("kube_pod_container_resource_requests", *_OF_API, 'resource="cpu"')

API: Final = Board(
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
            {"remaining": f"1 - ({failed_requests('30d')} or vector(0)) / {BUDGET}"},
            "percentunit",
            view="figure",
        ),
        Panel(
            "Request latency",
            {
                f"p{share * 100:g}": quantile(share, metrics.HTTP_DURATION, window=WINDOW)
                for share in (0.5, 0.95, 0.99)
            },
            "s",
        ),
        Panel(
            "Request latency by method (p95)",
            {"{{method}}": quantile(0.95, metrics.HTTP_DURATION, window=WINDOW, by="method")},
            "s",
        ),
        Panel(
            "Autoscaler replicas",
            {
                what: f"max({select(f'kube_horizontalpodautoscaler_{metric}', _AUTOSCALER)})"
                for what, metric in (
                    ("current", "status_current_replicas"),
                    ("desired", "status_desired_replicas"),
                    ("maximum", "spec_max_replicas"),
                )
            },
        ),
        Panel(
            "CPU usage relative to requests",
            {"all pods": f"sum(rate({_USED}[{WINDOW}])) / sum({_REQUESTED})"},
            "percentunit",
        ),
    ),
)


_FILE: Final = rate(metrics.BLOCK_FILE_BYTES, window=WINDOW, by="direction")
_WIRE: Final = rate(metrics.BLOCK_WIRE_BYTES, window=WINDOW, by="direction")

DWCP: Final = Board(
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
                f"(increase({of(metrics.TRANSFERS)}[1h]))"
            },
            nothing="no finished transfers",
        ),
        Panel(
            "Transfer bottlenecks",
            {"{{direction}} {{limit}}": rate(metrics.LIMITED_SECONDS, window=WINDOW, by="direction, limit")},
        ),
        Panel(
            "Compression ratio (file bytes per wire byte)",
            {"{{direction}}": f"{_FILE} / {_WIRE}"},
        ),
        Panel(
            "Packet loss",
            {"to {{peer}}": f"max by (peer) ({of(metrics.PACKET_LOSS)})"},
            "percentunit",
        ),
        Panel(
            "Round-trip time",
            {"to {{peer}}": f"max by (peer) ({of(metrics.RTT)})"},
            "s",
            nothing="no active transfers",
        ),
        Panel(
            "Connections by state",
            {"{{peer}} {{state}}": f"sum by (peer, state) ({of(metrics.CONNECTIONS)})"},
        ),
        Panel(
            "Data streams",
            {"{{direction}} {{peer}}": f"sum by (direction, peer) ({of(metrics.STREAMS)})"},
            nothing="no active transfers",
        ),
        Panel(
            "Path MTU and configured MTU",
            {
                "to {{peer}}": f"min by (peer) ({of(metrics.PATH_MTU)})",
                "configured": f"max({of(metrics.CONFIGURED_MTU)})",
            },
            "bytes",
        ),
        Panel(
            "VM replication lag (age of the latest recovery point)",
            {"{{vm}}": f"time() - max by (vm) ({of(metrics.VM_COPY_TIME)})"},
            "s",
            nothing="no replicated VMs",
        ),
        Panel(
            "Time until the next certificate expires",
            {"remaining": f"min({of(metrics.AGENT_CERTIFICATE_END)}) - time()"},
            "s",
            view="figure",
            nothing="no TLS",
        ),
    ),
)
