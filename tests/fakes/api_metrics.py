"""Read the metrics of the API server as Prometheus would."""

from dwcp_runtime.process import metrics


def scrape(shared):
    lines = metrics.exposition(metrics.registry(shared)).decode().splitlines()
    return {
        name: float(value) for name, _, value in (line.rpartition(" ") for line in lines) if name[0] != "#"
    }
