import re

import pytest

from charts_py.contract.access.ports import METRICS_PORTS
from charts_py.contract.processes.metrics import METRICS, Metric


def test_metric_names_are_unique() -> None:
    assert len({metric.name for metric in METRICS}) == len(METRICS)


@pytest.mark.parametrize("metric", METRICS, ids=lambda metric: metric.name)
def test_metric_follows_prometheus_naming_and_belongs_to_scraped_workload(metric: Metric) -> None:
    assert re.fullmatch(r"[a-z][a-z0-9_]*", metric.name)
    assert metric.name.endswith("_total") == (metric.kind == "counter")
    assert metric.app in METRICS_PORTS
