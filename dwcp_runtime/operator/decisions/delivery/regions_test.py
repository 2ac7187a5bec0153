import pytest
import yaml

from dwcp_runtime.operator.decisions.delivery.objects import (
    kinds_of,
    managed_kinds,
    owned_manifests,
    with_owner_reference,
)
from dwcp_runtime.operator.decisions.delivery.ownership import Owner, ownership_labels_of
from dwcp_runtime.operator.decisions.delivery.regions import (
    ISTIO,
    OPEN_TELEMETRY,
    PROMETHEUS,
    regions_from_cluster,
    without_missing_add_ons,
)
from tests.repository import ROOT

GUIDE = yaml.safe_load((ROOT / "tests/e2e/guide_cluster.yaml").read_text())
OWNER = Owner(hub="h", platform="production", uid="u", region="us-east-1")
ALL_GROUPS = ISTIO | {PROMETHEUS, OPEN_TELEMETRY}


def test_objects_have_ownership_labels_and_prerequisites_come_first():
    (region, *_) = regions_from_cluster(GUIDE)
    manifests = owned_manifests(region, OWNER)
    assert all(ownership_labels_of(each["metadata"]) == OWNER.ownership_labels for each in manifests)
    order = [each["kind"] for each in manifests]
    assert order.index("NovaCronRegion") < order.index("StatefulSet")
    assert set(order[: order.index("NovaCronRegion")]) == {
        "Namespace",
        "CustomResourceDefinition",
        "PriorityClass",
    }
    assert {*kinds_of(manifests)} <= {*managed_kinds()}


def test_only_objects_in_the_region_namespace_get_an_owner_reference():
    owner = {
        "apiVersion": "a/v1",
        "kind": "K",
        "metadata": {"name": "us", "namespace": "novacron", "uid": "1"},
    }
    (region, *_) = regions_from_cluster(GUIDE)
    for each in (with_owner_reference(each, owner) for each in owned_manifests(region, OWNER)):
        is_owned = each["metadata"].get("namespace") == "novacron" and each["kind"] != "NovaCronRegion"
        assert ("ownerReferences" in each["metadata"]) == is_owned


@pytest.mark.parametrize("name", ["a.b", "Production", "x" * 32])
def test_invalid_environment_name_is_rejected(name):
    with pytest.raises(ValueError, match="not a valid environment name"):
        regions_from_cluster({**GUIDE, "metadata": {"name": name}})


def test_features_with_missing_add_ons_are_skipped_and_reported():
    (region, *_) = regions_from_cluster(GUIDE)
    assert without_missing_add_ons(region, ALL_GROUPS, None) == (region, ())
    reduced, skipped = without_missing_add_ons(region, frozenset(), None)
    assert (
        reduced.service_mesh.enabled,
        reduced.monitoring.prometheus,
        reduced.traces,
        reduced.dashboards,
    ) == (
        False,
        False,
        None,
        None,
    )
    assert [each.setting for each in skipped] == ["serviceMesh", "monitoring", "dashboards", "traces"]


def test_region_in_the_mesh_stays_in_it_if_istio_crds_disappear():
    (region, *_) = regions_from_cluster(GUIDE)
    effective, _ = without_missing_add_ons(region, frozenset(), {"serviceMesh": {"enabled": True}})
    assert effective.service_mesh.enabled
