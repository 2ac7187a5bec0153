"""Changes to the generated production manifests, as input for the tests of `novacron diff`."""

import copy
from functools import cache
from pathlib import Path

import yaml

from charts_py.generated_files.destinations import Destinations, Revision
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import Destination
from charts_py.review.fleet.files import review_files

ROOT = Path(__file__).parents[2]
API, CONSENSUS, OPERATOR = (f"novacron-{name}" for name in ("api", "consensus", "operator"))

REMOVED, NEW, LAYER_REMOVED, UNRELATED_CHANGE, MOVED, SWAPPED = (object() for _ in range(6))
"""Sentinel values for `CASES`, in order: the field or object is removed; the object is new; its whole layer
is removed; an unrelated field changes; the region moves to another cluster; two regions swap clusters.
"""

POD = "spec/template/spec"
CONTAINER = f"{POD}/containers/0"
IMAGE = f"{CONTAINER}/image"
STORAGE = "spec/volumeClaimTemplates/0/spec/resources/requests/storage"
ENFORCE = "metadata/labels/pod-security.kubernetes.io~1enforce"
CRD_NAME = "novacronregions.novacron.io"
FIELD = "spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/version"
REGISTRY = "registry.example.com/platform/novacron"
GOLD = {"select": {"namespace": "shop", "labels": {"tier": "gold"}}, "to": "eu-west-1"}
ALL = {"select": {"namespace": "shop"}, "to": "eu-west-1"}
PINNED = "novacron/api:3.0.0@sha256:a"


def ingress_from(address):
    return [{"from": [{"ipBlock": {"cidr": address}}]}]


CASES = {
    "autoscaler-removed": ("HorizontalPodAutoscaler", f"{API}-hpa", "", REMOVED, NEW),
    "backups-end": ("Schedule", "novacron-hourly-backup", "", REMOVED, NEW),
    "backups-kept-differently": (
        "Schedule",
        "novacron-hourly-backup",
        "spec/template/ttl",
        "1h",
        UNRELATED_CHANGE,
    ),
    "backups-out-of-sight": (
        "BackupStorageLocation",
        "novacron",
        "spec/objectStorage/bucket",
        "x",
        UNRELATED_CHANGE,
    ),
    "budget-removed": ("PodDisruptionBudget", API, "", REMOVED, NEW),
    "consensus-removed": ("StatefulSet", CONSENSUS, "", REMOVED, NEW),
    "data-deleted": ("Namespace", "novacron", "", REMOVED, NEW),
    "data-left-behind": ("StatefulSet", CONSENSUS, "", MOVED, SWAPPED),
    "data-of-another-region": ("StatefulSet", CONSENSUS, "", SWAPPED, MOVED),
    "fewer-pods-at-least": ("HorizontalPodAutoscaler", f"{API}-hpa", "spec/minReplicas", 3, 30),
    "fewer-voters": ("NovaCronRegion", "us-east-1", "spec/dwcp/acp/nodes", 3, 9),
    "fields-removed": ("CustomResourceDefinition", CRD_NAME, FIELD, REMOVED, {"type": "string"}),
    "image-from-elsewhere": ("Deployment", API, IMAGE, "x/api:3.0.0", f"{REGISTRY}/api:4.0.0"),
    "image-unpinned": ("Deployment", API, IMAGE, "novacron/api:3.0.0", "novacron/api@sha256:b", PINNED),
    "kind-removed": ("CustomResourceDefinition", CRD_NAME, "", REMOVED, NEW),
    "larger-pods": ("Deployment", API, f"{CONTAINER}/resources/requests/memory", "64Gi", "33Gi"),
    "left-running": ("Deployment", API, "", LAYER_REMOVED, REMOVED),
    "less-memory": ("Deployment", API, f"{CONTAINER}/resources/limits/memory", "1Gi", "99Gi"),
    "less-time-to-end": ("Deployment", API, f"{POD}/terminationGracePeriodSeconds", 5, 500),
    "more-rights": ("Role", OPERATOR, "rules/0/verbs", ["*"], []),
    "more-subjects": ("RoleBinding", OPERATOR, "subjects", [{"kind": "Group"}], []),
    "mtls-optional": ("PeerAuthentication", "novacron", "spec/mtls/mode", "PERMISSIVE", UNRELATED_CHANGE),
    "older-version": ("Deployment", API, IMAGE, "novacron/api:2.9.0", "novacron/api:99.0.0"),
    "pod-as-root": ("Deployment", API, f"{CONTAINER}/securityContext/runAsUser", 0, 1000),
    "pod-nearer-to-node": ("Deployment", API, f"{POD}/hostNetwork", True, False),
    "policy-open-to-all": (
        "NetworkPolicy",
        API,
        "spec/ingress",
        ingress_from("::/0"),
        ingress_from("10.0.0.0/8"),
    ),
    "policy-removed": ("NetworkPolicy", "default-deny", "", REMOVED, NEW),
    "probe-removed": ("Deployment", API, f"{CONTAINER}/readinessProbe", REMOVED, {"x": 1}),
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
    "snapshot-without-hook": ("Schedule", "novacron-hourly-backup", "spec/template/hooks", REMOVED, {"x": 1}),
    "vms-unprotected": ("NovaCronRegion", "us-east-1", "spec/vms", [GOLD], [ALL], [GOLD, ALL]),
    "volume-smaller": ("StatefulSet", CONSENSUS, STORAGE, "50Gi", "200Gi"),
    "volumes-deleted-later": ("StorageClass", CONSENSUS, "reclaimPolicy", "Delete", "Other"),
    "weaker-pod-security": ("Namespace", "novacron", ENFORCE, "baseline", UNRELATED_CHANGE),
}
"""For each risk: kind, name, path, a risky value, a safe value, and optionally an old value that replaces the
generated one.
"""


@cache
def manifest_path(kind, name, region="us-east-1"):
    """Return the generated file of an object."""
    candidates = sorted((ROOT / "generated/production" / region).rglob(f"{kind}[._]*{name}.yaml"))
    return next(file for file in candidates if file.stem.rpartition("_")[2] == name)


lookup = WorkingTree(ROOT)


def with_value(manifest, path, value):
    """Return a copy of the object with the value at a path set or removed.

    Write a slash inside a key as `~1`.
    """
    new = copy.deepcopy(manifest)
    parent = new
    *steps, last = (int(step) if step.isdecimal() else step.replace("~1", "/") for step in path.split("/"))
    for step in steps:
        parent = parent[step] if isinstance(step, int) else parent.setdefault(step, {})
    if value is REMOVED:
        del parent[last]
    else:
        parent[last] = value
    return new


def changed_file(kind, name, path, value, before=None, region="us-east-1"):
    """Return a generated file with one change to its object."""
    file = manifest_path(kind, name, region)
    old = yaml.safe_load(file.read_text())
    if before is not None:
        old = with_value(old, path, before)
    new = with_value(old, "metadata/labels/team", "tools") if value is UNRELATED_CHANGE else None
    if value is NEW:
        old, new = None, old
    elif path and value is not UNRELATED_CHANGE:
        new = with_value(old, path, value)
    old, new = (None if side is None else yaml.dump(side).encode() for side in (old, new))
    return ChangedFile(path=file.relative_to(ROOT).as_posix(), old=old, new=new)


def layer_of(file):
    return file.path.rsplit("/", 2)[0]


def emptied_layers(*directories):
    """Return destinations in which these layer directories no longer contain a manifest."""
    return Destinations(after=Revision(empty_layers=frozenset(directories)))


def moved_layers(clusters):
    """Return destinations from the old and new cluster of each layer directory."""
    revisions = []
    for side in (0, 1):
        applications = {
            layer: DeployedApplication(
                name=layer, instance=HUB, project="", destination=Destination.named(pair[side]), namespace=""
            )
            for layer, pair in clusters.items()
        }
        revisions.append(Revision(deployed=Deployed(applications=applications)))
    return Destinations(before=revisions[0], after=revisions[1])


def unchanged_file(kind, name, region):
    """Return a generated file without a change."""
    file = manifest_path(kind, name, region)
    content = file.read_bytes()
    return ChangedFile(path=file.relative_to(ROOT).as_posix(), old=content, new=content)


def reported_risks(kind, name, path, value, before=None):
    if value in (MOVED, SWAPPED):
        us, eu = (unchanged_file(kind, name, region) for region in ("us-east-1", "eu-west-1"))
        clusters = {layer_of(us): ("a", "b")} | ({layer_of(eu): ("b", "a")} if value is SWAPPED else {})
        files, destinations = [us, eu][: len(clusters)], moved_layers(clusters)
    else:
        files = [changed_file(kind, name, path, value, before)]
        destinations = emptied_layers(layer_of(files[0])) if value is LAYER_REMOVED else Destinations()
    return {risk.rule for verdict in review_files(files, lookup, destinations) for risk in verdict.risks}
