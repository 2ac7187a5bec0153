from charts_py.review.fleet.dry_run import parse_rejection, pending_crd_reason, served_kinds

GENERATED_CRDS = {("novacron.io", "NovaCronRegion"): "novacronregions.novacron.io"}
GROUPS = {"apps", "batch", "external-secrets.io"}


def test_kind_from_generated_crd_or_missing_add_on_is_pending():
    assert "their CRD is in the generated manifests" in pending_crd_reason(
        ("novacron.io", "NovaCronRegion"), GENERATED_CRDS, GROUPS
    )
    assert "novacron doctor --cluster" in pending_crd_reason(
        ("velero.io", "Schedule"), GENERATED_CRDS, GROUPS
    )


def test_unserved_version_of_built_in_or_installed_group_is_not_pending():
    for kind in (("batch", "CronJob"), ("extensions", "Ingress"), ("external-secrets.io", "ExternalSecret")):
        assert pending_crd_reason(kind, GENERATED_CRDS, GROUPS) == ""


def test_served_kinds_exclude_subresources():
    scale = {"name": "deployments/scale", "kind": "Scale", "namespaced": True}
    kinds = served_kinds(
        {"resources": [{"name": "deployments", "kind": "Deployment", "namespaced": True}, scale]}
    )
    assert list(kinds) == ["Deployment"]
    assert served_kinds(None) == {}


def test_rejection_has_a_field_only_if_its_causes_name_exactly_one():
    causes = [{"field": "spec.schedule"}, {"field": "spec.suspend"}]
    assert parse_rejection({"message": "no", "details": {"causes": causes[:1]}}) == ("spec.schedule", "no")
    assert parse_rejection({"message": "no", "details": {"causes": causes}}) == ("", "no")
    assert parse_rejection({"reason": "Forbidden"}) == ("", "Forbidden")
