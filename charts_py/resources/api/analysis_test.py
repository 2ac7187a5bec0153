"""Run the analysis with the Prometheus engine on simulated releases, which start at minute 4."""

import json
import random
from collections import Counter
from dataclasses import dataclass
from itertools import accumulate

import pytest

from charts_py.contract.settings.platform import Monitoring, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.api import analysis
from tests.lab import lab
from tests.repository import ROOT, run_program

pytestmark = pytest.mark.validator

RULE_TESTER = ROOT / ".novacron" / "bin" / "alerts"
SCRAPES, START = 21, 240


@dataclass(kw_only=True)
class RolloutScenario:
    strategy: str = "canary"
    mesh: bool = True
    sources: tuple[str, ...] = ("envoy",)
    """The gateway's sources of metrics."""
    requests_per_second: float = 7
    internal_clients: bool = False
    new: str = "ok"
    stable: str = "ok"
    store_outage: range = range(0)
    """The seconds during which the replica store is down."""
    prometheus_outage: range = range(0)
    """The seconds during which Prometheus stores no samples."""
    gateway_gap: range = range(0)
    """The seconds during which Prometheus cannot scrape the gateway."""
    missing: str | None = None
    """A part of the names of the series that Prometheus never has."""
    seed: int = 0


def pod_counters(pod, outcome):
    labels = f'job="novacron-api", pod="novacron-api-{pod}-x2x4z"'
    code = {"error": 500, "no-store": 503}.get(outcome, 200)
    yield f'http_requests_total{{{labels}, code="{code}"}}'
    yield f'http_request_duration_seconds_bucket{{{labels}, le="+Inf"}}'
    if outcome in ("ok", "error"):
        yield f'http_request_duration_seconds_bucket{{{labels}, le="0.5"}}'
    if outcome == "no-store":
        yield f"novacron_api_store_away_total{{{labels}}}"


def gateway_counters(release, is_new, code):
    service = "novacron-api-canary" if is_new and release.strategy == "canary" else "novacron-api"
    for source in release.sources:
        labels = f'pod="gateway", source="{source}", service="{service}", response_code="{code}"'
        yield f"novacron_gateway_responses_total{{{labels}}}"


def increments(release):
    """Return the counters' growth before each scrape. Every second request needs the replica store."""
    generator = random.Random(release.seed)
    scrapes = [Counter() for _ in range(SCRAPES + 1)]
    # An earlier canary has failed.
    scrapes[0].update(dict.fromkeys(gateway_counters(release, True, 503), 500))
    share = 1 if release.strategy == "blueGreen" else 0.1
    for number in range(int(600 * release.requests_per_second)):
        second = int(number / release.requests_per_second)
        is_new = second >= START and generator.random() < share and not release.internal_clients
        outcome = release.new if is_new else release.stable
        if outcome == "no-store" or (outcome == "ok" and second in release.store_outage):
            outcome = "no-store" if number % 2 else "ok"
        code = 200 if outcome in ("ok", "slow") else 503
        if outcome != "hangs" and not release.internal_clients:
            scrapes[second // 30 + 1].update(gateway_counters(release, is_new, code))
        if outcome not in ("hangs", "unreachable", "unscraped"):
            attempts = 3 if release.mesh and outcome == "no-store" else 1
            pod, scrape_delay = ("new", 25) if is_new else ("old", 5)
            scrapes[(second + scrape_delay) // 30 + 1].update(list(pod_counters(pod, outcome)) * attempts)
    return scrapes


def input_series(release):
    scrapes = increments(release)
    series = {}
    for name in set().union(*scrapes):
        series[name] = [value or "_" for value in accumulate(scrape[name] for scrape in scrapes)]
    for pod in ("old",) if release.new == "unscraped" else ("old", "new"):
        # The API exports these counters before its first request.
        for name in (*pod_counters(pod, "ok"), list(pod_counters(pod, "no-store"))[-1]):
            series[name] = list(accumulate(scrape[name] for scrape in scrapes))
    series['up{job="novacron-dwcp-store"}'] = [
        int(30 * n not in release.store_outage) for n in range(SCRAPES)
    ]
    series['up{job="novacron-api", pod="novacron-api-new-x2x4z"}'] = [
        int(release.new != "unscraped")
    ] * SCRAPES
    always = [
        'up{job="novacron-api", pod="novacron-api-old-x2x4z"}',
        'novacron_consensus_has_leader{job="novacron-consensus"}',
    ]
    if release.sources:
        always += ['novacron_gateway_reporting{pod="gateway"}']
    series.update(dict.fromkeys(always, [1] * SCRAPES))
    if release.sources:
        series['up{job="novacron-gateway", pod="gateway"}'] = [
            int(30 * n not in release.gateway_gap) for n in range(SCRAPES)
        ]
    if release.missing:
        series = {name: values for name, values in series.items() if release.missing not in name}
    for name, values in series.items():
        series[name] = [
            "_" if 30 * n in release.prometheus_outage else value for n, value in enumerate(values)
        ]
    return [{"series": name, "values": " ".join(map(str, values))} for name, values in series.items()]


def checks_of(release):
    region = lab(
        monitoring=Monitoring(prometheus=True),
        service_mesh=ServiceMesh(enabled=release.mesh),
        api=Api(strategy=release.strategy, host="api.lab.example" if release.mesh else None),
    )
    return analysis.checks(region)


def assert_failed_checks(release, expected, directory):
    verdicts = []
    for check in checks_of(release):
        query = check.query.replace("{{args.hash}}", "new")
        # As in the success condition, NaN fails. The subquery measures at minutes 6 to 10.
        failures = f"sum(sum_over_time((1 - (({query}) <= bool {check.limit}))[270s:1m]))"
        failed = f"count({failures} > {check.tolerated_failures})"
        verdicts.append(f'label_replace({failed}, "check", "{check.name}", "", "")')
    assert_results(release, verdicts, dict.fromkeys(expected.split(), 1), directory)


def assert_measurements(release, expected, directory):
    """Check how many of the five queries of each check have a result. Argo Rollouts repeats the others."""
    counts = []
    for check in checks_of(release):
        query = check.query.replace("{{args.hash}}", "new")
        count = f"(count_over_time(({query})[270s:1m]) or vector(0))"
        counts.append(f'label_replace({count}, "check", "{check.name}", "", "")')
    assert_results(release, counts, expected, directory)


def assert_results(release, queries, expected, directory):
    samples = [{"labels": f'{{check="{name}"}}', "value": value} for name, value in expected.items()]
    test = {
        "interval": "30s",
        "input_series": input_series(release),
        "promql_expr_test": [{"expr": " or ".join(queries), "eval_time": "10m", "exp_samples": samples}],
    }
    path = directory / "test.json"
    path.write_text(json.dumps({"rule_files": [], "evaluation_interval": "1m", "tests": [test]}))
    result = run_program(RULE_TESTER, "test", "rules", str(path))
    assert result.returncode == 0, (result.stdout + result.stderr)[-400:]


SETUPS = {
    "canary": {},
    "canary with both sources": {"sources": ("envoy", "istio")},
    "canary without a mesh": {"mesh": False},
    "blue-green": {"strategy": "blueGreen"},
    "blue-green without a mesh": {"strategy": "blueGreen", "mesh": False},
}
HARMLESS = {
    "healthy": {},
    "idle": {"requests_per_second": 0},
    "store restart": {"store_outage": range(345, 375)},
    "store restart between scrapes": {"store_outage": range(361, 390)},
    "store restart in a quiet region": {"store_outage": range(345, 375), "requests_per_second": 0.5},
    "long store outage": {"store_outage": range(310, 470)},
}


@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.parametrize("situation", HARMLESS)
def test_good_version_passes(setup, situation, tmp_path):
    assert_failed_checks(RolloutScenario(**SETUPS[setup], **HARMLESS[situation]), "", tmp_path)


@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.parametrize(
    ("outage", "measurements"),
    [
        pytest.param(range(0), 5, id="no outage"),
        pytest.param(range(9999), 0, id="no data at all"),
        pytest.param(range(270, 9999), 0, id="only data from before an outage"),
        pytest.param(range(390), 2, id="a new pod starts to scrape at 6:30"),
        pytest.param(range(270, 450), 1, id="a pod is back at 7:30 with its volume"),
    ],
)
def test_idle_region_is_measured_only_while_prometheus_has_data(setup, outage, measurements, tmp_path):
    release = RolloutScenario(**SETUPS[setup], requests_per_second=0, prometheus_outage=outage)
    assert_measurements(release, {check.name: measurements for check in checks_of(release)}, tmp_path)


@pytest.mark.parametrize("gap", [range(330), range(540, 9999)], ids=["start", "end"])
def test_gateway_checks_wait_for_a_whole_window_of_gateway_metrics(gap, tmp_path):
    release = RolloutScenario(new="unreachable", gateway_gap=gap)
    expected = {check.name: 5 for check in checks_of(release)}
    assert_measurements(release, expected | {"gateway-error-rate": 3, "canary-unreached": 3}, tmp_path)


@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.parametrize("requests_per_second", [0, 7], ids=["idle", "busy"])
@pytest.mark.parametrize(
    ("missing", "checks"),
    [
        ("gateway", "gateway-error-rate canary-unreached"),
        ("novacron_gateway_", "gateway-error-rate canary-unreached"),
        (
            "http_requests_total",
            "error-rate store-error-rate gateway-error-rate canary-unreached version-unreached",
        ),
        ("http_request_duration", "slow-requests"),
        ("store_away", "store-error-rate"),
    ],
)
def test_check_has_no_result_without_its_metrics(setup, requests_per_second, missing, checks, tmp_path):
    release = RolloutScenario(**SETUPS[setup], requests_per_second=requests_per_second, missing=missing)
    unmeasured = checks.split() if release.mesh or "gateway" not in missing else []
    expected = {check.name: 0 if check.name in unmeasured else 5 for check in checks_of(release)}
    assert_measurements(release, expected, tmp_path)


@pytest.mark.parametrize("missing", ["novacron-dwcp-store", "novacron-consensus"])
def test_store_that_is_never_scraped_excuses_no_errors(missing, tmp_path):
    release = RolloutScenario(strategy="blueGreen", new="no-store", missing=missing)
    assert_failed_checks(release, "store-error-rate", tmp_path)


def test_unscraped_version_passes_no_check_of_its_requests(tmp_path):
    release = RolloutScenario(new="unscraped")
    expected = {check.name: 0 for check in checks_of(release)}
    assert_measurements(release, expected | {"scraped-pods": 5}, tmp_path)


@pytest.mark.parametrize("fault", ["error", "slow", "no-store"])
def test_canary_passes_when_the_stable_pods_share_its_fault(fault, tmp_path):
    assert_failed_checks(RolloutScenario(new=fault, stable=fault), "", tmp_path)


def test_canary_passes_when_all_clients_bypass_the_gateway(tmp_path):
    assert_failed_checks(RolloutScenario(internal_clients=True), "", tmp_path)


@pytest.mark.parametrize(
    ("setup", "fault", "checks"),
    [
        ("canary", "error", "error-rate gateway-error-rate"),
        ("canary", "slow", "slow-requests"),
        ("canary", "no-store", "store-error-rate gateway-error-rate"),
        ("canary", "unreachable", "gateway-error-rate canary-unreached"),
        ("canary", "hangs", "canary-unreached"),
        ("canary without a mesh", "unreachable", "canary-unreached"),
        ("canary without a mesh", "error", "error-rate"),
        ("canary without a mesh", "no-store", "store-error-rate"),
        ("canary without a mesh", "unscraped", "scraped-pods"),
        ("blue-green", "error", "error-rate"),
        ("blue-green", "slow", "slow-requests"),
        ("blue-green", "no-store", "store-error-rate"),
        ("blue-green", "unreachable", "gateway-error-rate version-unreached"),
        ("blue-green", "hangs", "version-unreached"),
        ("blue-green without a mesh", "unreachable", "version-unreached"),
    ],
)
def test_faulty_version_fails_despite_a_store_restart(setup, fault, checks, tmp_path):
    release = RolloutScenario(**SETUPS[setup], new=fault, store_outage=range(285, 315))
    assert_failed_checks(release, checks, tmp_path)


def test_unreachable_canary_fails_in_a_quiet_region(tmp_path):
    assert_failed_checks(
        RolloutScenario(new="unreachable", requests_per_second=0.3), "gateway-error-rate", tmp_path
    )
