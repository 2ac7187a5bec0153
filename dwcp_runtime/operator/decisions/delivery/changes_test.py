import pytest

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from dwcp_runtime.operator.decisions.delivery.changes import (
    AppliedObject,
    LiveObject,
    classify_conflicts,
    content_digest,
    live_objects,
    managed_fields_digest,
    objects_to_apply,
    objects_to_prune,
    without_fields,
)


def config_map(name="a", value="1"):
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "n"},
        "data": {"a": value},
    }


A, B = config_map("a"), config_map("b")
APPLIED = {
    ObjectId.of(each): AppliedObject(content_digest=content_digest(each), fields_digest="f")
    for each in (A, B)
}
LIVE = {ObjectId.of(each): LiveObject(fields_digest="f") for each in (A, B)}


def test_only_changed_drifted_or_missing_objects_are_applied():
    changed = config_map("a", "2")
    assert objects_to_apply([A, B], APPLIED, LIVE) == []
    assert objects_to_apply([changed, B], APPLIED, LIVE) == [changed]
    assert objects_to_apply([A, B], APPLIED, {**LIVE, ObjectId.of(B): LiveObject(fields_digest="less")}) == [
        B
    ]
    assert objects_to_apply([A, B], APPLIED, {ObjectId.of(A): LiveObject(fields_digest="f")}) == [B]
    assert objects_to_apply([A, B], {}, LIVE) == [A, B]


def test_prune_deletes_unwanted_objects_except_namespaces_and_crds():
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "n"}}
    live = [*LIVE, ObjectId.of(namespace)]
    assert objects_to_prune([A], live) == [ObjectId.of(B)]


def test_managed_fields_digest_ignores_other_managers():
    ours = {"manager": names.DELIVERY, "operation": "Apply", "fieldsV1": {"f:data": {}}}
    other = {"manager": "kubectl", "operation": "Update", "fieldsV1": {"f:data": {"f:b": {}}}}
    assert managed_fields_digest({"managedFields": [ours]}) == managed_fields_digest(
        {"managedFields": [other, ours]}
    )
    assert managed_fields_digest({"managedFields": [other]}) == ""


def test_live_object_is_recomputed_only_if_its_resource_version_changed():
    def manifest(resource_version, field):
        ours = {"manager": "novacron-delivery", "operation": "Apply", "fieldsV1": {field: {}}}
        metadata = {**A["metadata"], "uid": "1", "resourceVersion": resource_version, "managedFields": [ours]}
        return {"metadata": metadata}

    before = live_objects([manifest("1", "f:a")], "v1", "ConfigMap")
    assert (
        live_objects([manifest("1", "f:a")], "v1", "ConfigMap", before)[ObjectId.of(A)]
        is before[ObjectId.of(A)]
    )
    assert live_objects([manifest("2", "f:b")], "v1", "ConfigMap", before) == live_objects(
        [manifest("2", "f:b")], "v1", "ConfigMap"
    )


POD = {
    "metadata": {"labels": {"app": "x", "app.kubernetes.io/name": "x"}},
    "spec": {
        "containers": [{"name": "api", "image": "a"}, {"name": "b", "image": "b"}],
        "ports": [{"port": 80}],
    },
}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        (".metadata.labels.app.kubernetes.io/name", {**POD, "metadata": {"labels": {"app": "x"}}}),
        (
            '.spec.containers[name="api"].image',
            {**POD, "spec": {**POD["spec"], "containers": [{"name": "api"}, POD["spec"]["containers"][1]]}},
        ),
        (
            '.spec.containers[name="b"]',
            {**POD, "spec": {**POD["spec"], "containers": [POD["spec"]["containers"][0]]}},
        ),
        ('.spec.ports[port=80,protocol="TCP"]', {**POD, "spec": {**POD["spec"], "ports": []}}),
        (".spec.nothing", None),
    ],
)
def test_without_fields_removes_the_field_at_a_conflict_path(path, expected):
    assert without_fields(POD, [path]) == expected


def cause(message, field=".spec.replicas"):
    return {"reason": "FieldManagerConflict", "message": message, "field": field}


def test_conflict_cedes_applied_fields_and_reverts_manual_edits():
    conflicts = classify_conflicts(
        [
            cause('conflict with "their-operator"', ".data.a"),
            cause('conflict with "kubectl-edit" using v1 at 2026-01-01T00:00:00Z', ".data.b"),
            cause('conflict with "kubectl" with subresource "scale" using apps/v1'),
        ]
    )
    assert conflicts.ceded == ((".data.a", "their-operator"),)
    assert conflicts.reverted == ((".data.b", "kubectl-edit"), (".spec.replicas", "kubectl"))
    assert classify_conflicts([{"reason": "FieldValueInvalid", "message": "no", "field": "a"}]).reverted == ()
