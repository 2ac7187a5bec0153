import pytest

from charts_py.contract.settings.checks import ChartChecks, Checks
from charts_py.validation.checks.severity import assign_severity, invalid_settings
from charts_py.validation.checks.waivers import parse_object_id
from charts_py.validation.finding import Finding

WEB, API = (
    parse_object_id("Deployment.apps shop/web"),
    parse_object_id("Deployment.apps novacron/novacron-api"),
)


@pytest.mark.parametrize(
    ("rule", "checks", "severity"),
    [
        ("requests-missing", Checks(), "warning"),
        ("requests-missing", Checks(style="error"), "error"),
        ("requests-missing", Checks(style="error", rules={"requests-missing": "ignore"}), "ignore"),
        ("secret-missing", Checks(), "warning"),
        ("command-gives-more-rights", Checks(style="ignore"), "error"),
        ("postgresql-parameter-invalid", Checks(), "error"),
        ("redis-directive-reserved", Checks(), "error"),
        ("credential-in-container", Checks(style="ignore"), "error"),
        ("credential-in-container", Checks(rules={"credential-in-container": "warning"}), "warning"),
        *(
            (rule, Checks(style="ignore", rules={rule: "ignore"}), "error")
            for rule in ("schema", "namespace-missing", "pod-security-restricted", "secret-in-plain-text")
        ),
    ],
)
def test_checks_apply_only_to_user_objects(rule: str, checks: Checks, severity: str) -> None:
    findings = [Finding(rule, "lab/a", item, "", "") for item in (WEB, API)]
    assert [each.severity for each in assign_severity(findings, checks, {WEB})] == [severity, "error"]


@pytest.mark.parametrize(
    ("rule", "message"), [("request-missing", "requests-missing"), ("schema", "cannot be changed")]
)
def test_rule_setting_without_effect_is_an_error(rule: str, message: str) -> None:
    (finding,) = invalid_settings("lab/a", Checks(rules={rule: "ignore", "image-latest": "error"}))
    assert message in finding.message


@pytest.mark.parametrize(
    ("chart", "rule", "severity"),
    [
        ("other", "requests-missing", "error"),
        ("shop", "requests-missing", "warning"),
        ("shop", "image-latest", "error"),
        ("shop/other", "pre-stop-missing", "ignore"),
        ("shop/redis", "requests-missing", "ignore"),
        ("shop/redis", "image-latest", "warning"),
        ("shop/redis", "schema", "error"),
    ],
)
def test_checks_of_a_chart_are_merged_over_those_of_the_region(chart: str, rule: str, severity: str) -> None:
    charts = {
        "shop": ChartChecks(style="warning", rules={"pre-stop-missing": "ignore"}),
        "shop/redis": ChartChecks(style="ignore", rules={"image-latest": "warning"}),
    }
    checks = Checks(style="error", rules={"image-latest": "error"}, charts=charts)
    (finding,) = assign_severity([Finding(rule, "lab/a", WEB, "", "", chart=chart)], checks, {WEB})
    assert finding.severity == severity


def test_unknown_rule_of_a_chart_is_an_error() -> None:
    checks = Checks(charts={"shop": ChartChecks(rules={"request-missing": "ignore"})})
    assert [finding.object.name for finding in invalid_settings("lab/a", checks)] == ["request-missing"]


@pytest.mark.parametrize("rule", ["field-invalid", "route-backend-missing"])
def test_rule_that_is_newer_than_a_strict_fleet_only_warns(rule: str) -> None:
    findings = [Finding(rule, "lab/a", item, "", "") for item in (WEB, API)]
    assert {each.severity for each in assign_severity(findings, Checks(style="error"), {WEB})} == {"warning"}


@pytest.mark.parametrize("section", ["requests", "limits"])
def test_quota_exceeded_by_stated_or_defaulted_requests_is_an_error(baseline, section):
    resources = "spec.template.spec.containers[0].resources"
    baseline.put("Deployment.apps novacron/novacron-api", resources, {section: {"cpu": "50"}})
    findings = assign_severity(baseline.findings(), Checks(), ())
    assert [each.severity for each in findings if each.rule == "quota-too-small"] == ["error"]


@pytest.mark.parametrize(
    ("name", "severity"),
    [("gateway", "warning"), ("cert-manager", "warning"), ("external-secrets", "warning"), ("api", "error")],
)
def test_missing_metrics_port_of_a_self_installed_add_on_is_a_warning(name, severity):
    monitor = parse_object_id(f"PodMonitor.monitoring.coreos.com monitoring/novacron-{name}")
    finding = Finding("monitor-port-missing", "lab/a", monitor, "", "")
    assert assign_severity([finding], Checks(), ())[0].severity == severity
