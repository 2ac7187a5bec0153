import json

import pytest

from charts_py.resources.monitoring.service_levels import remaining_api_budget
from tests.repository import ROOT, run_program

HOURS = 30 * 24


@pytest.mark.validator
@pytest.mark.parametrize(
    ("hours_without_data", "errors_per_hour", "percent"),
    [
        pytest.param(range(0), 0, 100, id="no errors"),
        pytest.param(range(0), 1, 75, id="some errors"),
        pytest.param(range(100, 103), 1, 75, id="short gap"),
        pytest.param(range(100, 200), 0, None, id="long gap"),
        pytest.param(range(HOURS - 2), 0, None, id="new Prometheus"),
        pytest.param(range(HOURS + 1), 0, None, id="no data"),
    ],
)
def test_remaining_budget_needs_data_for_its_period(tmp_path, hours_without_data, errors_per_hour, percent):
    per_hour = {200: 3999, 500: errors_per_hour}
    series = []
    for code, requests in per_hour.items():
        values = ["_" if hour in hours_without_data else str(hour * requests) for hour in range(HOURS + 1)]
        if requests:
            name = f'http_requests_total{{job="novacron-api", code="{code}"}}'
            series.append({"series": name, "values": " ".join(values)})
    check = {
        "expr": f"round(100 * ({remaining_api_budget()}))",
        "eval_time": f"{HOURS}h",
        "exp_samples": [] if percent is None else [{"labels": "{}", "value": percent}],
    }
    test = {"interval": "1h", "input_series": series, "promql_expr_test": [check]}
    (tmp_path / "test.json").write_text(json.dumps({"evaluation_interval": "1h", "tests": [test]}))
    result = run_program(ROOT / ".novacron/bin/alerts", "test", "rules", tmp_path / "test.json")
    assert result.returncode == 0, result.stderr
