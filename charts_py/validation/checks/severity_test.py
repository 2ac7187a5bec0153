from dataclasses import replace

import pytest

from charts_py.contract.finding import Finding
from charts_py.contract.settings.checks import ChartChecks, Checks
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rules.monitoring import monitor_port_missing
from charts_py.validation.checks.severity import assign_severity, invalid_settings
from charts_py.validation.checks.waivers import parse_object_id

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
    findings = [Finding(rule, "", cluster="lab/a", object=item) for item in (WEB, API)]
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
    (finding,) = assign_severity([Finding(rule, "", cluster="lab/a", object=WEB, chart=chart)], checks, {WEB})
    assert finding.severity == severity


@pytest.mark.parametrize(
    ("rule", "advice"),
    [
        ("route-backend-mising", "did you mean route-backend-missing?"),
        ("volume-not-backed-up", "the upgrade notes list the removed ones."),
    ],
)
def test_unknown_rule_gets_a_suggestion_only_if_it_is_misspelled(rule: str, advice: str) -> None:
    (finding,) = invalid_settings("lab/a", Checks(rules={rule: "ignore"}))
    assert finding.message.endswith(advice)


def test_unknown_rule_of_a_chart_is_an_error() -> None:
    checks = Checks(charts={"shop": ChartChecks(rules={"request-missing": "ignore"})})
    assert [finding.object.name for finding in invalid_settings("lab/a", checks)] == ["request-missing"]


@pytest.mark.parametrize(
    ("rule", "checks", "severity"),
    [
        ("field-invalid", Checks(style="ignore", rules={"field-invalid": "ignore"}), "error"),
        ("route-backend-missing", Checks(style="error"), "warning"),
    ],
)
def test_refusal_and_advice_have_one_severity_for_all_objects(rule, checks, severity):
    findings = [Finding(rule, "", cluster="lab/a", object=item) for item in (WEB, API)]
    assert {each.severity for each in assign_severity(findings, checks, {WEB})} == {severity}


@pytest.mark.parametrize("section", ["requests", "limits"])
def test_quota_exceeded_by_stated_or_defaulted_requests_is_an_error(baseline, section):
    resources = "spec.template.spec.containers[0].resources"
    baseline.put("Deployment.apps novacron/novacron-api", resources, {section: {"cpu": "50"}})
    findings = assign_severity(baseline.findings(), Checks(), ())
    assert [each.severity for each in findings if each.rule == "quota-too-small"] == ["error"]


@pytest.mark.parametrize(("image", "severities"), [("auto", []), ("example.com/proxy:1", ["error"])])
def test_gateway_without_its_metrics_port_is_an_error_unless_istio_injects_it(image, severities):
    pod = {"metadata": {"labels": {"istio": "ingressgateway"}}, "spec": {"containers": [{"image": image}]}}
    monitor = {
        "selector": {"matchLabels": {"istio": "ingressgateway"}},
        "podMetricsEndpoints": [{"port": "http-envoy-prom"}],
    }
    objects = [
        (parse_object_id("Deployment.apps istio-system/gateway"), {"spec": {"template": pod}}),
        (
            parse_object_id("PodMonitor.monitoring.coreos.com istio-system/gateway"),
            {"spec": monitor},
        ),
    ]
    problems = monitor_port_missing.check(ClusterView(objects, [], "1.36"))
    findings = [replace(problem, rule=monitor_port_missing.id) for problem in problems]
    assert [each.severity for each in assign_severity(findings, Checks(), ())] == severities
