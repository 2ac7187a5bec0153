import re
from pathlib import Path

import pytest

from charts_py.contract import names, runbooks
from charts_py.resources.argocd import stuck_rollouts
from charts_py.resources.monitoring.alert import Alert
from charts_py.resources.monitoring.alerts import ALERTS
from tests.lab import lab

RUNBOOKS_DIR = Path(__file__).parents[3] / "docs" / "runbooks"


@pytest.mark.parametrize("alert", ALERTS, ids=lambda alert: alert.name)
def test_every_alert_has_a_severity_a_summary_a_description_and_a_runbook(alert: Alert) -> None:
    rule = alert.manifest(lab())
    assert rule["labels"]["severity"] in {"warning", "critical"}
    assert rule["annotations"]["summary"]
    assert alert.description
    assert rule["annotations"]["runbook_url"] == f"{names.RUNBOOKS}/{alert.runbook}"
    assert (RUNBOOKS_DIR / alert.runbook.partition("#")[0]).is_file()


def test_every_runbook_belongs_to_an_alert() -> None:
    own_pages = {stuck_rollouts.RUNBOOK, *(alert.runbook for alert in ALERTS if "#" not in alert.runbook)}
    assert {path.name for path in RUNBOOKS_DIR.glob("novacron-*.md")} == own_pages
    sections = {
        f"{page}#{heading.lower()}"
        for page in runbooks.SHARED_PAGES
        for heading in re.findall(r"^## (.+)", (RUNBOOKS_DIR / page).read_text(), re.MULTILINE)
    }
    assert sections == {alert.runbook for alert in ALERTS if "#" in alert.runbook}


def test_no_critical_alert_shares_its_runbook_page() -> None:
    assert [alert.name for alert in ALERTS if alert.severity == "critical" and "#" in alert.runbook] == []
