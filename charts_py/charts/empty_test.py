import re
from dataclasses import replace

import pytest
import yaml

import charts_py
from charts_py import Region, RegionApp, settings
from charts_py.charts._jsii import cdk8s

pytestmark = pytest.mark.filterwarnings("error::UserWarning")

REGION = Region(environment="lab", name="a", cluster="a", version="3.7.0")
OPTIONAL = [
    *("Access", "Backup", "Dashboards", "Dns", "Drill", "FederatedApi", "ImagePolicy", "Mesh", "Monitoring"),
    *("Nodes", "Postgresql", "Redis", "Secrets", "StorageClasses", "Traces"),
]


def warning_of(construct, region=REGION, scope=None):
    with pytest.warns(UserWarning) as caught:
        construct(scope or cdk8s.Testing.chart(), "mine", region=region)
    (warning,) = caught
    return warning


@pytest.mark.parametrize("name", OPTIONAL)
def test_empty_construct_warns_with_settings_that_enable_it(name, tmp_path, monkeypatch):
    construct = getattr(charts_py, name)
    (advice,) = re.findall("`(.+)`", str(warning_of(construct).message))

    fleet = {
        "environment": "lab",
        "version": "3.7.0",
        "regions": [{"name": "eu-west-1"}, {"name": "us-east-1"}],
    }
    fleet["defaults"] = yaml.safe_load(f"{{{advice}}}")
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(yaml.safe_dump(fleet))
    monkeypatch.chdir(tmp_path)

    chart = cdk8s.Testing.chart()
    construct(chart, "mine", region=charts_py.load_region("lab/eu-west-1"))
    assert cdk8s.Testing.synth(chart)


@pytest.mark.parametrize(
    ("name", "changes", "setting"),
    [
        ("Api", {"runtime": False}, "`runtime: false`"),
        ("Vms", {}, "`vms: "),
        ("FleetManifests", {}, "fleet/manifests/"),
        ("Traces", {"traces": settings.Traces(endpoint="http://otel.example.com:4318")}, "`traces.endpoint`"),
    ],
)
def test_warning_names_the_setting_that_keeps_the_construct_empty(name, changes, setting):
    assert setting in str(warning_of(getattr(charts_py, name), replace(REGION, **changes)).message)


def test_warning_points_to_the_line_that_creates_a_subclass():
    class Database(charts_py.Postgresql):
        def __init__(self, scope, id, *, region):
            super().__init__(scope, id, region=region)

    warning = warning_of(Database)
    assert (warning.filename, warning.lineno) == (__file__, warning_of(charts_py.Postgresql).lineno)


def test_empty_chart_warns_once():
    warning = warning_of(charts_py.MonitoringChart, scope=cdk8s.Testing.app())
    assert "`monitoring: {prometheus: true}`" in str(warning.message)


def test_region_app_warns_only_about_the_constructs_that_the_user_adds():
    app = RegionApp(REGION)
    assert "Redis core/mine has no objects" in str(warning_of(charts_py.Redis, scope=app.core).message)
