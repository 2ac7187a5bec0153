"""Define the checks by which Argo Rollouts compares a new API version with the stable one.

For Argo Rollouts, an empty result is an error, which it repeats, and NaN is a failed measurement. A check
passes without requests only if Prometheus has the counters that would show them.

The latency check does not count the transfer time of disk images.

Two minutes after the new version starts to get traffic, Argo Rollouts takes five measurements, one per
minute. It rolls the version back if a check fails twice, or three times for `store-error-rate`.

`error-rate` counts the API's own 5xx errors. `store-error-rate` counts the requests that find the replica
store or etcd unavailable, although both are up. `gateway-error-rate` counts the gateway's 5xx responses, and
requires `serviceMesh.enabled` and `api.host`.

An outage that both versions share does not fail a canary. With `blueGreen`, only an outage of the replica
store or etcd is excused.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.processes import metrics
from charts_py.contract.region import Region
from charts_py.resources.monitoring import gateway_metrics, service_levels
from charts_py.resources.monitoring.gateway_metrics import SERVER_ERROR
from charts_py.resources.monitoring.promql import select, series

HASH_ARGUMENT: Final = "hash"
"""The analysis argument for the pod template hash, which is part of the name of every pod of a version."""

WINDOW: Final = "2m"
"""The period that a measurement covers. The first one waits this long, so it omits an earlier canary."""

INTERVAL: Final = "1m"
MEASUREMENTS: Final = 5

_TOLERATED_ERRORS: Final = 24
"""Argo Rollouts repeats a measurement ten seconds after an error, and does not count it. Four minutes are
enough for Prometheus to restart and to collect a window of data. After that, the release is rolled back.
"""

_QUERY_TIMEOUT_SECONDS: Final = 10
"""The Service keeps sending queries to a pod on a silent node for almost a minute."""

_NEW_POD_NAMES: Final = f'"{names.API}-{{{{args.{HASH_ARGUMENT}}}}}-.+"'
_ALL_PODS: Final = f'job="{names.API}"'
_NEW_PODS: Final = f"{_ALL_PODS}, pod=~{_NEW_POD_NAMES}"
_STABLE_PODS: Final = f"{_ALL_PODS}, pod!~{_NEW_POD_NAMES}"
_GATEWAY_UP: Final = select("up", f'job="{gateway_metrics.JOB}"')
_GATEWAY_WAS_SCRAPED: Final = f"{_GATEWAY_UP} offset {WINDOW} == 1"
_GATEWAY_OBSERVED: Final = (
    f"count({_GATEWAY_UP} == 1 and {_GATEWAY_WAS_SCRAPED} and on (pod) {gateway_metrics.REPORTING})"
)
"""Has a result if a gateway pod counts responses, and was scraped at both ends of the window."""

_MAX_MISSED_REQUESTS: Final = 100
"""A canary's share of 10% misses 100 requests in a row once in 37,000 times."""

_BEFORE_SWITCH: Final = "10m"
"""Reaches back to before a blue-green switch, even from the last measurement."""


@dataclass(frozen=True, kw_only=True)
class Check:
    """A measurement fails if `value` exceeds `limit`, and is an error if Prometheus lacks the data for it."""

    name: str
    value: str
    """The query for the measured value. Without requests, it has no result, which counts as 0."""
    has_data: str
    """A query that has a result only if Prometheus has the check's metrics for the whole window."""
    limit: float = service_levels.MAX_ERROR_RATE
    tolerated_failures: int = 1

    @property
    def query(self) -> str:
        # A separate check for missing data would not do, because each query can reach another Prometheus pod.
        return f"(({self.value}) or on () vector(0)) and on () ({self.has_data})"


@dataclass(frozen=True)
class _Requests:
    """The queries for the number of a version's bad requests, and of all its requests."""

    bad: str
    total: str


def checks(region: Region) -> list[Check]:
    has_requests = _new_pods_export(metrics.HTTP_REQUESTS.name)
    result = [
        Check(name="error-rate", value=_compare_pods(_own_errors), has_data=has_requests),
        Check(
            name="slow-requests",
            value=_compare_pods(_slow_requests),
            has_data=_new_pods_export(metrics.HTTP_DURATION.buckets, 'le="+Inf"'),
        ),
        # Prometheus can miss both the start and the end of an outage of the store.
        Check(
            name="store-error-rate",
            value=_store_error_rate(),
            has_data=f"{has_requests} and count({select(metrics.STORE_UNAVAILABLE.name, _NEW_PODS)})",
            tolerated_failures=2,
        ),
        # If only the new pods have no data, they are at fault, and waiting would not help.
        Check(
            name="scraped-pods",
            value=f"absent(up{{{_NEW_PODS}}} == 1)",
            has_data=_observed(_ALL_PODS),
            limit=0,
        ),
    ]
    has_gateway = gateway_metrics.is_scraped(region)
    has_gateway_data = f"{has_requests} and {_GATEWAY_OBSERVED}"
    if region.api.strategy == "blueGreen":
        gateway_errors = _unanswered_rate()
        missed = _requests_before_unused_version()
        result.append(
            Check(name="version-unreached", value=missed, has_data=has_requests, limit=_MAX_MISSED_REQUESTS)
        )
    else:
        gateway_errors = _excess_rate(_gateway_errors(names.API_CANARY), _gateway_errors(names.API))
        result.append(
            Check(
                name="canary-unreached",
                value=_requests_while_canary_has_none(has_gateway=has_gateway),
                has_data=has_gateway_data if has_gateway else has_requests,
                limit=_MAX_MISSED_REQUESTS,
            )
        )
    if has_gateway:
        result.append(Check(name="gateway-error-rate", value=gateway_errors, has_data=has_gateway_data))
    return result


def template_spec(region: Region) -> dict[str, Any]:
    host = f"{names.PROMETHEUS_SERVICE}.{region.monitoring.namespace}.svc"
    address = f"http://{host}:{ports.PROMETHEUS_HTTP.number}"
    return {
        "args": [{"name": HASH_ARGUMENT}],
        "metrics": [_metric(check, address) for check in checks(region)],
    }


def _metric(check: Check, address: str) -> dict[str, Any]:
    return {
        "name": check.name,
        "initialDelay": WINDOW,
        "interval": INTERVAL,
        "count": MEASUREMENTS,
        "failureLimit": check.tolerated_failures,
        "consecutiveErrorLimit": _TOLERATED_ERRORS,
        # An empty result makes this condition an error.
        "successCondition": f"result[0] <= {check.limit:g}",
        "provider": {
            "prometheus": {"address": address, "query": check.query, "timeout": _QUERY_TIMEOUT_SECONDS}
        },
    }


def _observed(pods: str) -> str:
    """Return the query for whether Prometheus scrapes `pods`, and scraped the API when the window began.

    It uses ranges, because an instant query returns the last sample before an outage of Prometheus for five
    minutes. The counters would then seem not to grow, as in an idle region.
    """
    now = f"max(max_over_time(up{{{pods}}}[{INTERVAL}])) == 1"
    at_start = f"max(max_over_time(up{{{_ALL_PODS}}}[{INTERVAL}] offset {WINDOW})) == 1"
    return f"{now} and {at_start}"


def _new_pods_export(name: str, *matchers: str) -> str:
    """Return the query for whether Prometheus has a metric that the API exports even before any request."""
    return f"{_observed(_NEW_PODS)} and count({select(name, _NEW_PODS, *matchers)})"


def _excess_rate(new: _Requests, stable: _Requests) -> str:
    """Return the query for how much the new version's share of bad requests exceeds the stable one's.

    A canary gets few requests, so by chance it can get more than its share of a common outage. The query
    allows for two standard deviations. Stable pods without requests excuse nothing.
    """
    stable_rate = f"(({stable.bad}) / ({stable.total} > 0) > 0 or vector(0))"
    return f"{_rate(new)} - {stable_rate} - 2 * sqrt({stable_rate} / {new.total})"


def _rate(requests: _Requests) -> str:
    # One bad request is forgiven. In a quiet region, it would fail both measurements that cover it.
    return f"({requests.bad} - 1) / ({requests.total} > 0)"


def _compare_pods(requests: Callable[[str], _Requests]) -> str:
    return _excess_rate(requests(_NEW_PODS), requests(_STABLE_PODS))


def _own_errors(pods: str) -> _Requests:
    store = _store_errors(pods, WINDOW)
    return _Requests(f"{_server_errors(pods, WINDOW)} - {store.bad}", store.total)


def _server_errors(pods: str, window: str) -> str:
    return _count(metrics.HTTP_REQUESTS.name, pods, f'code=~"{SERVER_ERROR}"', window=window)


def _slow_requests(pods: str) -> _Requests:
    total = _count(metrics.HTTP_DURATION.buckets, pods, 'le="+Inf"')
    fast = _count(metrics.HTTP_DURATION.buckets, pods, f'le="{service_levels.MAX_P95_SECONDS}"')
    # A request may wait for an unavailable store before it fails.
    return _Requests(f"{total} - {fast} - {_store_errors(pods, WINDOW).bad}", total)


def _store_errors(pods: str, window: str = INTERVAL) -> _Requests:
    return _Requests(
        _count(metrics.STORE_UNAVAILABLE.name, pods, window=window),
        _count(metrics.HTTP_REQUESTS.name, pods, window=window),
    )


def _store_error_rate() -> str:
    """Return the query for requests that found the replica store or etcd unavailable although both were up.

    The comparison alone is not enough, because the stable pods of a blue-green release get no requests.
    """
    store = select("up", f'job="{names.DWCP_STORE}"')
    has_leader = series(metrics.HAS_LEADER)
    store_was_up = f"max({store} * {store} offset {INTERVAL}) == 1"
    etcd_was_up = f"max(min_over_time({has_leader}[{INTERVAL}])) == 1"
    outage = f"{_outage(store, store_was_up)} or {_outage(has_leader, etcd_was_up)}"
    return f"({_compare_pods(_store_errors)}) unless ({outage})"


def _outage(selector: str, was_up: str) -> str:
    """Return the query for whether a service was down. One that Prometheus never scrapes excuses nothing.

    The series of a deleted pod end, so the query looks for them in the last hour.
    """
    return f"(count(count_over_time({selector}[1h])) unless {was_up})"


def _gateway_errors(service: str) -> _Requests:
    return _Requests(
        _gateway_count(gateway_metrics.responses(service, SERVER_ERROR)),
        _gateway_count(gateway_metrics.responses(service)),
    )


def _unanswered_rate() -> str:
    """Return the query for the share of requests that failed at the gateway without an error from a pod."""
    gateway = _gateway_errors(names.API)
    # The pods' window is longer, because they are not scraped at the same moment as the gateway.
    return _rate(_Requests(f"{gateway.bad} - {_server_errors(_ALL_PODS, '3m')}", gateway.total))


def _requests_while_canary_has_none(*, has_gateway: bool) -> str:
    """Return the query for the stable version's requests, if the canary has answered none.

    This detects an unreachable canary when clients give up before the gateway does, or without a gateway.
    With one, only its requests count, because clients inside the cluster then never reach the canary.
    """
    at_pods = _count(metrics.HTTP_REQUESTS.name, _STABLE_PODS)
    stable = _gateway_errors(names.API).total if has_gateway else at_pods
    return f"{stable} and {_count(metrics.HTTP_REQUESTS.name, _NEW_PODS)} == 0"


def _requests_before_unused_version() -> str:
    """Return the query for the old pods' recent requests, if the new pods have never answered one.

    After a blue-green switch, only the earlier requests tell an unreachable version from an idle region.
    """
    name = metrics.HTTP_REQUESTS.name
    earlier = f"sum(increase({select(name, _STABLE_PODS)}[{_BEFORE_SWITCH}]))"
    return f"{earlier} and sum({select(name, _NEW_PODS)}) == 0"


def _count(name: str, *matchers: str, window: str = WINDOW) -> str:
    return f"(sum({_increase(select(name, *matchers), window)}) or vector(0))"


def _gateway_count(counters: str) -> str:
    # Without a scrape at the start of the window, the counters would include the errors of earlier canaries.
    increase = f"({_increase(counters, WINDOW)}) and on (pod) {_GATEWAY_WAS_SCRAPED}"
    return f"({gateway_metrics.total(increase)} or vector(0))"


def _increase(counters: str, window: str) -> str:
    """Return the query for the growth of each counter. One that is new or was reset counts in full.

    A status has no series until it occurs, so PromQL's `increase` can miss a whole short outage for one
    version and see it for the other.
    """
    return f"{counters} - {counters} offset {window} >= 0 or {counters}"
