from datetime import datetime

import pytest

from charts_py.contract.argocd.sync_windows import closed_at

SATURDAY = datetime.fromisoformat("2025-01-11T12:00Z")
APPLICATION = {"metadata": {"name": "shop"}, "spec": {"destination": {"name": "west", "namespace": "web"}}}
WEEKEND = {"kind": "deny", "schedule": "0 18 * * 5", "duration": "60h", "applications": ["*"]}
OFFICE_HOURS = {**WEEKEND, "kind": "allow", "schedule": "0 9 * * mon-fri", "duration": "8h"}


@pytest.mark.parametrize(
    ("windows", "until"),
    [
        ([], "open"),
        ([WEEKEND], "01-13 06:00"),
        ([{**WEEKEND, "timeZone": "Europe/Berlin"}], "01-13 05:00"),
        ([{**WEEKEND, "duration": "18h"}], "open"),
        ([OFFICE_HOURS], "01-13 09:00"),
        ([OFFICE_HOURS, WEEKEND], "01-13 09:00"),
        ([OFFICE_HOURS, {**OFFICE_HOURS, "schedule": "0 9 * * 6"}], "open"),
        pytest.param([{**WEEKEND, "schedule": "0 18 1 * 5"}], "01-13 06:00", id="day or weekday"),
        ([{**WEEKEND, "schedule": "* * * * *", "duration": "1h"}], None),
        ([{**WEEKEND, "applications": []}], "open"),
        ([{**WEEKEND, "applications": ["other"], "clusters": ["we*"]}], "01-13 06:00"),
        ([{**WEEKEND, "namespaces": ["other"], "andOperator": True}], "open"),
    ],
)
def test_windows_stop_a_sync_until_argo_cd_allows_it_again(windows, until):
    closed = closed_at({"spec": {"syncWindows": windows}}, APPLICATION, SATURDAY)
    assert ((closed.until and f"{closed.until:%m-%d %H:%M}") if closed else "open") == until
