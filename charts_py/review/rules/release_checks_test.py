import copy

from charts_py.contract.settings.workloads import Api
from charts_py.resources.api import analysis
from tests.fakes.reviewed_change import manifest, risks
from tests.lab import lab


def test_checks_that_start_or_stop_requiring_their_metrics_are_named():
    spec = analysis.template_spec(lab(api=Api(strategy="canary")))
    new = manifest("AnalysisTemplate.argoproj.io", "novacron-api", {"spec": spec}, namespace="novacron")
    old = copy.deepcopy(new)
    for each in old["spec"]["metrics"]:
        each["provider"]["prometheus"]["query"] = 'sum(http_requests_total{code=~"5.."}) or vector(0)'

    (upgrade,), (rollback,) = risks([old], [new]), risks([new], [old])
    assert "rolls the release back" in upgrade.problem
    assert "can pass" in rollback.problem
