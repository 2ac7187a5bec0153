import shutil
from pathlib import Path

import cdk8s
import pytest

from charts_py import Manifests, Postgresql, Region, RegionApp, check, load_region, settings

ROOT = Path(__file__).parent.parent
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80}]},
}


def test_any_app_is_validated_on_its_own():
    app = cdk8s.App()
    Manifests(cdk8s.Chart(app, "shop"), "web", [SERVICE, {**SERVICE, "kind": "ConfigMap"}])
    assert {
        (each.rule, each.object.kind, each.severity) for each in check(app, existing=["Namespace shop"])
    } == {
        ("schema", "ConfigMap", "error"),
        ("service-selects-nothing", "Service", "warning"),
    }
    assert "namespace-missing" in {each.rule for each in check(app)}
    with pytest.raises(ValueError, match="invalid value 'shop' in existing"):
        check(app, existing=["shop"])


@pytest.mark.slow
def test_region_app_reports_a_bad_patch_unless_the_fleet_waives_it(tmp_path):
    (tmp_path / "fleet").mkdir()
    file = Path(shutil.copy(ROOT / "fleet/example.yaml", tmp_path / "fleet"))
    waiver = "rule: schema, object: Service novacron/novacron-api, reason: a test, expires: '2999-01-01'"
    file.write_text(f"{file.read_text()}waivers: [{{{waiver}}}]\n")
    app = RegionApp(load_region("local", tmp_path))
    assert check(app, root=tmp_path) == []
    app.core.api.service.add_json_patch(cdk8s.JsonPatch.add("/spec/tpe", "NodePort"))
    assert [(each.rule, each.cluster) for each in check(app)] == [("schema", "example/local")]
    assert check(app, root=tmp_path) == []


def test_standalone_postgresql_has_the_pods_that_its_operator_creates():
    region = Region(
        environment="lab", name="a", cluster="a", version="3.7.0", postgresql=settings.Postgresql()
    )
    app = cdk8s.App()
    database = Postgresql(cdk8s.Chart(app, "platform"), "database", region=region)
    assert not {"pdb-selects-nothing", "external-unused"} & {each.rule for each in check(app)}

    (budget,) = database.objects("PodDisruptionBudget")
    budget.add_json_patch(cdk8s.JsonPatch.replace("/spec/selector/matchLabels", {"app": "other"}))
    assert "pdb-selects-nothing" in {each.rule for each in check(app)}
