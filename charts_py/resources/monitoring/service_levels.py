"""Define a region's 30-day service level objectives (SLOs) and their error budget burn rate alerts.

Each alert checks a long window, so that one bad minute does not fire it, and a short window, so that it
resolves soon after the problem ends (Google SRE Workbook, chapter 5). The alerts are warnings, because
complete outages have their own critical alerts.

API errors that are caused by an unavailable replica store do not count against the API's error budget.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from charts_py.contract import names
from charts_py.contract.processes import metrics
from charts_py.resources.monitoring import triage_command
from charts_py.resources.monitoring.alert import Alert

ERROR_BUDGET: Final = 0.001
"""The fraction of requests or time that may fail in 30 days. It corresponds to 43 minutes."""

_MIN_HOURS_WITH_DATA: Final = 29 * 24
"""Restarts of Prometheus must not hide the remaining budget for a month, so one day in 30 may be missing."""

MAX_ERROR_RATE: Final = 0.05
"""The highest fraction of requests that may fail over a few minutes."""

MAX_P95_SECONDS: Final = 0.5

BURN_RATES: Final = ((14.4, "1h", "5m"), (6, "6h", "30m"), (3, "1d", "2h"), (1, "3d", "6h"))
"""The burn rate, long window and short window of each threshold. At a rate of 1, the budget lasts 30 days."""


def failed_requests(window: str) -> str:
    """Return the query for the fraction of requests that failed because of the API itself.

    Errors caused by an unavailable replica store are excluded.
    """
    pods = f'job="{names.API}"'
    name, unavailable = metrics.HTTP_REQUESTS.name, metrics.STORE_UNAVAILABLE.name
    # Pods of older versions do not export the counter for an unavailable replica store.
    api_errors = (
        f'sum(rate({name}{{{pods}, code=~"5.."}}[{window}])) '
        f"- (sum(rate({unavailable}{{{pods}}}[{window}])) or vector(0))"
    )
    return f"({api_errors}) / sum(rate({name}{{{pods}}}[{window}]))"


def remaining_api_budget() -> str:
    """Return the query for the API's unused error budget. It has no result without data for the 30 days."""
    requests = f'{metrics.HTTP_REQUESTS.name}{{job="{names.API}"}}'
    hours_with_data = f"count_over_time(count({requests})[30d:1h])"
    # Without an error, the counter of errors has no series.
    remaining = f"1 - ({failed_requests('30d')} or vector(0)) / {ERROR_BUDGET}"
    return f"({remaining}) and {hours_with_data} >= {_MIN_HOURS_WITH_DATA}"


def _without_quorum(window: str) -> str:
    quorum_held = f'{metrics.QUORUM_HELD.name}{{job="{names.CONSENSUS}"}}'
    return f"1 - max(avg_over_time({quorum_held}[{window}]))"


def _burn_rate_alert(
    name: str, app: str, failed: Callable[[str], str], subject: str, triage_args: str
) -> Alert:
    """Return a multiwindow burn rate alert. `failed` returns the query for the failure ratio in a window."""
    return Alert(
        name=name,
        app=app,
        expression=" or ".join(
            f"({failed(long)} > {burn * ERROR_BUDGET:g} and {failed(short)} > {burn * ERROR_BUDGET:g})"
            for burn, long, short in BURN_RATES
        ),
        for_duration="2m",
        summary=f"{subject} is using up its 30-day error budget too fast",
        description=f"{subject} has a failure rate of {{{{ $value | humanizePercentage }}}}. Its SLO allows "
        f"{ERROR_BUDGET:.1%} over 30 days.",
        triage_args=triage_args,
    )


ALERTS: Final = (
    _burn_rate_alert(
        "NovaCronApiErrorBudget",
        names.API,
        failed_requests,
        "The regional API",
        triage_command.grep_logs(names.API_CONTAINER, "request-fault", names.API, since="6h"),
    ),
    _burn_rate_alert(
        "NovaCronConsensusErrorBudget",
        names.CONSENSUS,
        _without_quorum,
        "The etcd cluster",
        triage_command.get_objects("pods", names.CONSENSUS),
    ),
)
