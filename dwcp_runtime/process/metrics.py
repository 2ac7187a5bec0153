"""Metrics in Prometheus' text format, under the names of the contract."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Final

from prometheus_client import CollectorRegistry
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.exposition import generate_latest
from prometheus_client.registry import Collector

from charts_py.contract.processes import metrics as contract

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
"""Of the text that Prometheus scrapes."""

Samples = Iterable[tuple[tuple[str, ...], float]]
"""The values of a metric's labels, in their order, and the figure."""


MetricSamples = Mapping[contract.Metric, Samples]
"""What is known now. A metric that is left out has no sample."""


class AppCollector(Collector):
    """All metrics that the contract has for an app, but for histograms, which collect themselves."""

    def __init__(self, app: str, get_samples: Callable[[], MetricSamples]) -> None:
        self._metrics = [each for each in contract.METRICS if each.app == app and each.kind != "histogram"]
        self._get_samples = get_samples

    def describe(self) -> Iterable[Metric]:
        """Names alone, so that registering does not collect."""
        return [metric_family(each, []) for each in self._metrics]

    def collect(self) -> Iterable[Metric]:
        samples = self._get_samples()
        return [metric_family(each, samples.get(each, [])) for each in self._metrics]


def metric_family(metric: contract.Metric, samples: Samples) -> Metric:
    kind = CounterMetricFamily if metric.kind == "counter" else GaugeMetricFamily
    result = kind(metric.name, metric.help, labels=metric.labels)
    for labels, value in samples:
        result.add_metric(labels, value)
    return result


def registry(*collectors: Collector) -> CollectorRegistry:
    """A registry with these collectors alone. Libraries add metrics of their own to the global one."""
    result = CollectorRegistry(auto_describe=False)
    for collector in collectors:
        result.register(collector)
    return result


def exposition(collector_registry: CollectorRegistry) -> bytes:
    return generate_latest(collector_registry)
