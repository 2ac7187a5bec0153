"""Build PromQL expressions for alerts and dashboards.

The PodMonitors set the `job` label to the workload's `app` label.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from charts_py.contract.processes.metrics import Metric

IN_PLATFORM: Final = f'namespace=~"{names.NAMESPACE}|{names.SYSTEM_NAMESPACE}"'
"""A label matcher for all NovaCron pods in third-party metrics."""


def select(name: str, *matchers: str) -> str:
    """Return a selector for the series of the metric `name` that match `matchers`."""
    return f"{name}{{{', '.join(matchers)}}}"


def series(metric: Metric, *matchers: str) -> str:
    """Return a selector for a NovaCron metric, restricted to the job that exports it."""
    return select(metric.name, job(metric), *matchers)


def job(metric: Metric) -> str:
    """Return a matcher for the jobs that export `metric`. The replica store exports those of the agents."""
    return f'job=~"{names.DWCP}|{names.DWCP_STORE}"' if metric.app == names.DWCP else f'job="{metric.app}"'


def rate(metric: Metric, *matchers: str, window: str, by: str = "") -> str:
    """Return the per-second rate of a counter, summed over all series or grouped `by` labels."""
    return f"sum{f' by ({by}) ' if by else ''}(rate({series(metric, *matchers)}[{window}]))"


def quantile(fraction: float, metric: Metric, *, window: str, by: str = "") -> str:
    """Return a quantile of a histogram. `fraction` is between 0 and 1."""
    buckets = select(metric.buckets, job(metric))
    labels = f"le, {by}" if by else "le"
    return f"histogram_quantile({fraction}, sum by ({labels}) (rate({buckets}[{window}])))"
