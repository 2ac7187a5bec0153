"""For each risk, a change to the production manifests that has it and one that does not."""

import copy
from functools import cache
from pathlib import Path

import pytest
import yaml

from charts_py.review.destinations import Landing, Side
from charts_py.review.git_tree import ChangedFile, WorkingTree
from charts_py.review.review import verdicts

ROOT = Path(__file__).parents[2]
API, CONSENSUS, OPERATOR = (f"novacron-{name}" for name in ("api", "consensus", "operator"))

GONE, NEW, LEFT, OTHER, MOVED, SWAPPED = (object() for _ in range(6))
"""The field or the object goes; the object is new; its whole part goes; another field changes; the region
gets another cluster; two regions exchange theirs."""

POD = "spec/template/spec"
CONTAINER = f"{POD}/containers/0"
IMAGE = f"{CONTAINER}/image"
STORAGE = "spec/volumeClaimTemplates/0/spec/resources/requests/storage"
ENFORCE = "metadata/labels/pod-security.kubernetes.io~1enforce"
CIDRS = "spec/loadBalancerSourceRanges"
DEFINITION = "novacronregions.novacron.io"
FIELD = "spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/version"
REGISTRY = "ghcr.io/novacron/novacron"
GOLD = {"select": {"namespace": "shop", "labels": {"tier": "gold"}}, "to": "eu-west-1"}
ALL = {"select": {"namespace": "shop"}, "to": "eu-west-1"}
PINNED = "novacron/api:3.0.0@sha256:a"


def anywhere(address):
    return [{"from": [{"ipBlock": {"cidr": address}}]}]


CASES = {
    "autoscaler-removed": ("HorizontalPodAutoscaler", f"{API}-hpa", "", GONE, NEW),
    "backups-end": ("Schedule", "novacron-hourly-backup", "", GONE, NEW),
    "backups-kept-differently": ("Schedule", "novacron-hourly-backup", "spec/template/ttl", "1h", OTHER),
    "backups-out-of-sight": ("BackupStorageLocation", "novacron", "spec/objectStorage/bucket", "x", OTHER),
    "budget-removed": ("PodDisruptionBudget", API, "", GONE, NEW),
    "consensus-removed": ("StatefulSet", CONSENSUS, "", GONE, NEW),
    "data-deleted": ("Namespace", "novacron", "", GONE, NEW),
    "data-left-behind": ("StatefulSet", CONSENSUS, "", MOVED, SWAPPED),
    "data-of-another-region": ("StatefulSet", CONSENSUS, "", SWAPPED, MOVED),
    "fewer-pods-at-least": ("HorizontalPodAutoscaler", f"{API}-hpa", "spec/minReplicas", 3, 30),
    "fewer-voters": ("NovaCronRegion", "us-east-1", "spec/dwcp/acp/nodes", 3, 9),
    "fields-removed": ("CustomResourceDefinition", DEFINITION, FIELD, GONE, {"type": "string"}),
    "image-from-elsewhere": ("Deployment", API, IMAGE, "x/api:3.0.0", f"{REGISTRY}/api:4.0.0"),
    "image-unpinned": ("Deployment", API, IMAGE, "novacron/api:3.0.0", "novacron/api@sha256:b", PINNED),
    "kind-removed": ("CustomResourceDefinition", DEFINITION, "", GONE, NEW),
    "larger-pods": ("Deployment", API, f"{CONTAINER}/resources/requests/memory", "64Gi", "33Gi"),
    "left-running": ("Deployment", API, "", LEFT, GONE),
    "less-memory": ("Deployment", API, f"{CONTAINER}/resources/limits/memory", "1Gi", "99Gi"),
    "less-time-to-end": ("Deployment", API, f"{POD}/terminationGracePeriodSeconds", 5, 500),
    "more-rights": ("Role", OPERATOR, "rules/0/verbs", ["*"], []),
    "more-subjects": ("RoleBinding", OPERATOR, "subjects", [{"kind": "Group"}], []),
    "mtls-optional": ("PeerAuthentication", "novacron", "spec/mtls/mode", "PERMISSIVE", OTHER),
    "older-version": ("Deployment", API, IMAGE, "novacron/api:2.9.0", "novacron/api:3.1.0"),
    "pod-as-root": ("Deployment", API, f"{CONTAINER}/securityContext/runAsUser", 0, 1000),
    "pod-nearer-to-node": ("Deployment", API, f"{POD}/hostNetwork", True, False),
    "policy-open-to-all": ("NetworkPolicy", API, "spec/ingress", anywhere("::/0"), anywhere("10.0.0.0/8")),
    "policy-removed": ("NetworkPolicy", CONSENSUS, "", GONE, NEW),
    "probe-removed": ("Deployment", API, f"{CONTAINER}/readinessProbe", GONE, {"x": 1}),
    "quorum-unprotected": ("PodDisruptionBudget", CONSENSUS, "spec/minAvailable", 1, "60%"),
    "region-begins-empty": ("StatefulSet", CONSENSUS, "", MOVED, NEW),
    "same-build": (
        "Deployment",
        API,
        IMAGE,
        "novacron/api:3.1.0@sha256:a",
        "novacron/api:3.1.0@sha256:b",
        PINNED,
    ),
    "secret-in-git": ("ConfigMap", "novacron-dwcp-config", "kind", "Secret", "Other"),
    "service-exposed": ("Service", API, "spec/type", "NodePort", "ClusterIP"),
    "service-open-to-all": ("Service", API, CIDRS, GONE, ["10.0.0.0/8"], ["192.0.2.0/24"]),
    "snapshot-without-hook": ("Schedule", "novacron-hourly-backup", "spec/template/hooks", GONE, {"x": 1}),
    "vms-unprotected": ("NovaCronRegion", "us-east-1", "spec/vms", [GOLD], [ALL], [GOLD, ALL]),
    "volume-smaller": ("StatefulSet", CONSENSUS, STORAGE, "50Gi", "200Gi"),
    "volumes-deleted-later": ("StorageClass", CONSENSUS, "reclaimPolicy", "Delete", "Other"),
    "weaker-pod-security": ("Namespace", "novacron", ENFORCE, "baseline", OTHER),
}
"""Kind, name, path, what is bad there, what is good, and what was there if not what is published."""


@cache
def place(kind, name, region="us-east-1"):
    """The published file of an object."""
    found = sorted((ROOT / "generated/production" / region).rglob(f"{kind}[._]*{name}.yaml"))
    return next(file for file in found if file.stem.rpartition("_")[2] == name)


beside = WorkingTree(ROOT)


def put(manifest, path, value):
    """The object with another value at a path, or without it. A slash inside of a key is written `~1`."""
    new = copy.deepcopy(manifest)
    holder = new
    *steps, last = (int(step) if step.isdecimal() else step.replace("~1", "/") for step in path.split("/"))
    for step in steps:
        holder = holder[step] if isinstance(step, int) else holder.setdefault(step, {})
    if value is GONE:
        del holder[last]
    else:
        holder[last] = value
    return new


def changed(kind, name, path, value, before=None, region="us-east-1"):
    """A published file in which an object changes."""
    file = place(kind, name, region)
    old = yaml.safe_load(file.read_text())
    if before is not None:
        old = put(old, path, before)
    new = put(old, "metadata/labels/team", "tools") if value is OTHER else None
    if value is NEW:
        old, new = None, old
    elif path and value is not OTHER:
        new = put(old, path, value)
    old, new = (None if side is None else yaml.dump(side).encode() for side in (old, new))
    return ChangedFile(path=file.relative_to(ROOT).as_posix(), old=old, new=new)


def part_of(file):
    return file.path.rsplit("/", 2)[0]


def removed(*folders):
    """The parts that are left without a manifest."""
    return Landing(after=Side(empty=frozenset(folders)))


def moved(clusters):
    """The clusters of parts, before and after."""
    before, after = ({part: pair[side] for part, pair in clusters.items()} for side in (0, 1))
    return Landing(before=Side(hub=before), after=Side(hub=after))


def stays(kind, name, region):
    """A published file that doesn't change."""
    file = place(kind, name, region)
    content = file.read_bytes()
    return ChangedFile(path=file.relative_to(ROOT).as_posix(), old=content, new=content)


def told(kind, name, path, value, before=None):
    if value in (MOVED, SWAPPED):
        us, eu = (stays(kind, name, region) for region in ("us-east-1", "eu-west-1"))
        clusters = {part_of(us): ("a", "b")} | ({part_of(eu): ("b", "a")} if value is SWAPPED else {})
        files, landing = [us, eu][: len(clusters)], moved(clusters)
    else:
        files = [changed(kind, name, path, value, before)]
        landing = removed(part_of(files[0])) if value is LEFT else Landing()
    return {risk.rule.id for verdict in verdicts(files, beside, landing) for risk in verdict.risks}


@pytest.mark.parametrize("rule", CASES)
def test_risk_is_reported_for_a_bad_change_and_not_for_a_good_one(rule):
    kind, name, path, bad, good, *before = CASES[rule]
    assert rule in told(kind, name, path, bad, *before)
    assert rule not in told(kind, name, path, good, *before)
