from charts_py.resources import pods


def test_startup_probe_allows_at_least_the_requested_time():
    startup = pods.probes("novacron-api", startup_seconds=31)["startupProbe"]
    assert startup["periodSeconds"] * startup["failureThreshold"] >= 31
