from dataclasses import replace

import pytest

from charts_py.contract import labels, names
from charts_py.contract.manifest import ObjectId
from dwcp_runtime.operator.decisions.delivery.ownership import (
    REGION_NAMESPACE,
    Owner,
    Ownership,
    check_ownership,
    conflict_message,
    describe_occupant,
    ownership_of,
)

US = Owner(hub="our-hub", platform="production", uid="1", region="us", created_at="2026-01-02")
API = ObjectId(group="apps", kind="Deployment", namespace="novacron", name="novacron-api")
PVC = ObjectId(group="", kind="PersistentVolumeClaim", namespace="novacron", name="data-novacron-consensus-0")
LEGACY_LABELS = {labels.DELIVERED_BY: "production"}
GENERATED_LABELS = {labels.MANAGED_BY_KEY: labels.MANAGED_BY}


def region(name="us"):
    return ObjectId(group=names.API_GROUP, kind="NovaCronRegion", namespace="novacron", name=name)


def metadata(object_labels=None, created="2026-01-03", **annotations):
    return {"labels": object_labels or {}, "annotations": annotations, "creationTimestamp": created}


def check(existing, delivered=True, **options):
    return check_ownership(existing, US, delivered=delivered, **options)


@pytest.mark.parametrize(
    ("owner", "expected"),
    [
        (US, Ownership.OURS),
        (replace(US, uid="0"), Ownership.ORPHANED),
        (replace(US, uid="0", hub="their-hub"), Ownership.FOREIGN),
        (replace(US, region="eu"), Ownership.FOREIGN),
        (replace(US, uid="0", platform="staging"), Ownership.FOREIGN),
    ],
)
def test_ownership_is_decided_by_uid_and_names_match_only_on_the_same_hub(owner, expected):
    assert ownership_of(metadata(owner.ownership_labels), US) is expected


def test_unlabeled_object_is_not_adopted_and_blocks_the_region():
    report = check({REGION_NAMESPACE: metadata(US.ownership_labels), API: metadata()})
    assert (report.to_adopt, report.foreign) == ((), (API,))


def test_prepared_empty_cluster_is_adopted_namespace_first():
    crd = ObjectId(group="a", kind="CustomResourceDefinition", namespace="", name="d")
    report = check(
        {crd: metadata(GENERATED_LABELS), REGION_NAMESPACE: metadata(GENERATED_LABELS)}, delivered=False
    )
    assert report.to_adopt == (REGION_NAMESPACE, crd)
    assert check({REGION_NAMESPACE: metadata()}).foreign == (REGION_NAMESPACE,)


def test_unreserved_namespace_without_an_owner_is_shared():
    monitoring = ObjectId(group="", kind="Namespace", namespace="", name="monitoring")
    report = check({monitoring: metadata()})
    assert (report.shared, report.foreign) == ({monitoring}, ())


def test_legacy_objects_are_adopted_only_if_no_other_owner_could_have_created_them():
    existing = {
        REGION_NAMESPACE: metadata(LEGACY_LABELS),
        region(): metadata(LEGACY_LABELS),
        API: metadata(LEGACY_LABELS),
        PVC: metadata(),
    }
    assert check(existing, region_data=[PVC]).to_adopt == (REGION_NAMESPACE, region(), API)
    assert len(check(existing, delivered=False, region_data=[PVC]).foreign) == 4
    older = {**existing, region(): metadata(LEGACY_LABELS, created="2026-01-01")}
    assert check(older).foreign, "a region is older than its NovaCronCluster only if another one made it"
    both = {**existing, region("eu"): metadata(LEGACY_LABELS)}
    assert check(both).foreign, "two regions were delivered here, and nothing says which is right"


def test_namespace_handover_transfers_matching_objects_and_relabels_the_namespace_last():
    theirs = replace(US, hub="lost", uid="0").ownership_labels
    handover = {labels.HAND_OVER: US.handover_token}
    report = check(
        {REGION_NAMESPACE: metadata(theirs, **handover), API: metadata(theirs), region(): metadata()},
        delivered=False,
    )
    assert report.to_adopt == (API, REGION_NAMESPACE)
    assert report.foreign == (region(),), "what has other marks than the namespace was not handed over"


def test_conflict_message_names_the_other_region_or_the_handover_command():
    theirs = {REGION_NAMESPACE: metadata(replace(US, region="eu").ownership_labels)}
    assert describe_occupant(theirs, US) == "region eu of NovaCronCluster production"
    other_hub = {REGION_NAMESPACE: metadata(replace(US, hub="theirs", uid="0").ownership_labels)}
    assert "on the hub with the UID theirs" in describe_occupant(other_hub, US)
    plain = {REGION_NAMESPACE: metadata(), API: metadata()}
    assert describe_occupant(plain, US) is None
    assert f"kubectl annotate namespace novacron {labels.HAND_OVER}=1/us" in conflict_message(
        [REGION_NAMESPACE, API], plain, US
    )
