"""Prometheus' expressions over metrics of ours, as alerts and dashboards ask for them.

`job` is the workload's `app` label, because the PodMonitors say so.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.processes.metrics import Metric

IN_PLATFORM: Final = f'namespace=~"{names.NAMESPACE}|{names.SYSTEM_NAMESPACE}"'
"""Matches all pods of the platform, in what others tell of them."""


def select(name: str, *matchers: str) -> str:
    """The series of a metric that match."""
    return f"{name}{{{', '.join(matchers)}}}"


def series(metric: Metric, *matchers: str) -> str:
    """The same for a metric of ours."""
    return select(metric.name, job(metric), *matchers)


def job(metric: Metric) -> str:
    """Matches whoever has it. The store is an agent, too."""
    return f'job=~"{names.DWCP}|{names.DWCP_STORE}"' if metric.app == names.DWCP else f'job="{metric.app}"'


def rate(metric: Metric, *matchers: str, window: str, by: str = "") -> str:
    """By how much all series of a counter grow a second, together or `by` some labels."""
    return f"sum{f' by ({by}) ' if by else ''}(rate({series(metric, *matchers)}[{window}]))"


def quantile(fraction: float, metric: Metric, *, window: str, by: str = "") -> str:
    """What so large a share of a histogram's values is at most."""
    buckets = select(metric.buckets, job(metric))
    labels = f"le, {by}" if by else "le"
    return f"histogram_quantile({fraction}, sum by ({labels}) (rate({buckets}[{window}])))"
