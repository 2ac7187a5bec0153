"""What a region promises over 30 days, and an alert for each promise whose rest is used up too fast.

Each promise has a budget: the share that may fail. The alerts look at a long window, so that one bad minute
tells nobody, and at a short one, so that they end soon after the trouble (Google's SRE workbook, chapter 5).
They are warnings: what is away altogether has critical alerts of its own.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from charts_py.contract import names
from charts_py.contract.processes import metrics
from charts_py.resources.monitoring import triage_command
from charts_py.resources.monitoring.alert import Alert

ERROR_BUDGET: Final = 0.001
"""The share of 30 days that may fail: 43 minutes."""

MAX_ERROR_RATE: Final = 0.05
"""The share of requests that may fail for a few minutes."""

MAX_P95_SECONDS: Final = 0.5
"""Within which 95 % of the requests are answered."""

BURN_RATES: Final = ((14.4, "1h", "5m"), (6, "6h", "30m"), (3, "1d", "2h"), (1, "3d", "6h"))
"""Times the speed at which the budget lasts 30 days, the long window and the short one."""


def failed_requests(window: str, pods: str = f'job="{names.API}"') -> str:
    """The share of the API's answers that were errors of its own. That the region's store is away is none of
    them. pods: the labels of those that count."""
    name, unavailable = metrics.HTTP_REQUESTS.name, metrics.STORE_UNAVAILABLE.name
    # Pods of older versions don't tell how often the store was away.
    api_errors = (
        f'sum(rate({name}{{{pods}, code=~"5.."}}[{window}])) '
        f"- (sum(rate({unavailable}{{{pods}}}[{window}])) or vector(0))"
    )
    return f"({api_errors}) / sum(rate({name}{{{pods}}}[{window}]))"


def _without_quorum(window: str) -> str:
    quorum_held = f'{metrics.QUORUM_HELD.name}{{job="{names.CONSENSUS}"}}'
    return f"1 - max(avg_over_time({quorum_held}[{window}]))"


def _burn_rate_alert(
    name: str, app: str, failed: Callable[[str], str], subject: str, triage_args: str
) -> Alert:
    """failed: the share that failed within a window, as an expression."""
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
