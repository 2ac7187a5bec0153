from bench.measure import Run
from bench.synth import comparison
from bench.synth.alternatives import HELM_PER_CLUSTER, HELM_PER_OBJECT, HELM_VALIDATED


def test_large_fleet_is_judged_against_helm_with_a_file_per_object():
    seconds = {
        "novacron synth, nothing changed": 8.0,
        "novacron synth, empty checkout": 12.0,
        "novacron synth with a user's app, nothing changed": 15.0,
        "novacron synth with a user's app, empty checkout": 18.0,
        HELM_PER_OBJECT: 10.0,
        HELM_PER_CLUSTER: 5.0,
        HELM_VALIDATED: 14.0,
    }
    results = {name: [Run(wall_s=time, cpu_s=time, peak_bytes=12 * 10**8)] for name, time in seconds.items()}

    assert [verdict.reached for verdict in comparison._verdicts(100, results)] == [
        True,
        False,
        False,
        False,
        True,
    ]
    headlines = comparison._headlines(100, results)
    assert headlines.page[0][2] == "10.00 s (a file per object), 5.00 s (a file per cluster)"
    assert headlines.page[1][2] == "14.00 s (a file per object)"
    assert headlines.page[2][1:] == ("8.00 s", "0.80 to 1.60 times as long as Helm")
    assert headlines.readme[0][2].startswith("5.00 s to 10.00 s")
