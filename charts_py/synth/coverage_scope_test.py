"""Test that the operator learns the namespaces of a cdk8s app."""

import cdk8s
import pytest

from charts_py import RegionApp, final_objects
from charts_py.contract import names
from charts_py.contract.backup_coverage.scope import parse_scope
from tests.restore.world import REGION


@pytest.mark.slow
def test_scope_has_the_namespaces_of_the_app_but_not_those_of_add_ons() -> None:
    app = RegionApp(REGION)
    for namespace in ("shop", "kube-system"):
        chart = cdk8s.Chart(app, namespace, namespace=namespace)
        cdk8s.ApiObject(chart, "account", api_version="v1", kind="ServiceAccount")

    config_maps = {
        each["metadata"]["name"]: each for each in final_objects(app) if each["kind"] == "ConfigMap"
    }
    assert parse_scope(config_maps[names.BACKUP_COVERAGE]) == {"novacron", "novacron-system", "shop"}


@pytest.mark.slow
def test_config_map_of_a_team_with_the_same_name_is_unchanged() -> None:
    app = RegionApp(REGION)
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    metadata = cdk8s.ApiObjectMetadata(name=names.BACKUP_COVERAGE)
    cdk8s.ApiObject(chart, "own", api_version="v1", kind="ConfigMap", metadata=metadata)

    (own,) = (each for each in final_objects(app) if each["metadata"].get("namespace") == "shop")
    assert "data" not in own
