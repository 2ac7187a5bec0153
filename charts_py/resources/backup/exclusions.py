"""Keep an excluded volume out of backups while its PVC lacks the exclusion label.

The label arrives with the team's layer, which can sync after `core` or stay at an older commit. Velero's
volume policy cannot name a PVC, and its snapshots ignore the pod's annotation. Admission policies in `core`
therefore refuse the snapshot and the file system backup. Velero requests neither for a labeled PVC.

The policies' variable `excluded` is a JSON list of regular expressions. Only a shallow clone reads it back,
for the commit of an override. Without it, a volume that only that commit excludes needs its label.

The policies cannot stop a cloud plugin's snapshot of an in-tree disk.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.backup_coverage.declared import (
    declared_claims,
    excluded_ephemeral_volumes,
    volume_owners,
)
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.backup.locations import API_VERSION
from charts_py.resources.backup.temporary_claims import RANDOM_SUFFIX

SNAPSHOT_POLICY: Final = f"{names.PRODUCT}-backup-excluded-snapshots"
FILES_POLICY: Final = f"{names.PRODUCT}-backup-excluded-files"

_PATTERNS: Final = "excluded"
"""Each policy's variable with a JSON list of regular expressions for NAMESPACE/PVC."""

_MESSAGE: Final = (
    "The fleet excludes this volume from backups, but its PVC has no label yet. "
    f"Sync the team's Application, or label the PVC {labels.NO_BACKUP}=true with kubectl"
)

_POD_SUFFIXES: Final = {"Pod": "", "StatefulSet.apps": "-[0-9]+"}
_GENERATED_POD_SUFFIX: Final = f"(-[0-9a-z]+)?-{RANDOM_SUFFIX}"


def manifests() -> list[Manifest]:
    """Return the policies without any volume. Synth adds those of the final objects."""
    return [*_snapshot_policy(), *_files_policy()]


def _snapshot_policy() -> list[Manifest]:
    requests = match_writes("snapshot.storage.k8s.io/v1", "volumesnapshots", operations=["CREATE"])
    return _policy(
        SNAPSHOT_POLICY,
        claim="request.namespace + '/' + object.spec.source.?persistentVolumeClaimName.orValue('')",
        requests=requests | {"objectSelector": _has_label("velero.io/backup-name")},
        namespaces=(),
    )


def _files_policy() -> list[Manifest]:
    """Refuse the pod that reads the files, which fails its PodVolumeBackup at once.

    If the PodVolumeBackup itself were refused, Velero would wait for it until the whole backup times out.
    """
    requests = match_writes("v1", "pods", operations=["CREATE"])
    policy, binding = _policy(
        FILES_POLICY,
        claim="params.spec.pod.namespace + '/' + params.metadata.annotations['velero.io/pvc-name']",
        requests=requests | {"objectSelector": _has_label("velero.io/pod-volume-backup")},
        conditions={"its-pod": "params.metadata.name == object.metadata.name"},
        namespaces=(names.VELERO_NAMESPACE,),
        # An error in this policy must not stop the upload of the etcd snapshot.
        failure_policy="Ignore",
    )
    policy["spec"]["paramKind"] = {"apiVersion": API_VERSION, "kind": "PodVolumeBackup"}
    binding["spec"]["paramRef"] = {
        "namespace": names.VELERO_NAMESPACE,
        "selector": _has_label("velero.io/pvc-uid"),
        "parameterNotFoundAction": "Allow",
    }
    return [policy, binding]


def _policy(name: str, *, claim: str, **options: Any) -> list[Manifest]:
    is_wanted = f"!variables.{_PATTERNS}.exists(pattern, string(variables.claim).matches(pattern))"
    return validating_policy(
        name,
        component="backup",
        variables={"claim": claim, _PATTERNS: "[]"},
        validations=[forbid_unless(is_wanted, _MESSAGE)],
        **options,
    )


def _has_label(key: str) -> dict[str, Any]:
    return {"matchExpressions": [{"key": key, "operator": "Exists"}]}


def is_policy(manifest: Manifest) -> bool:
    is_named = text(manifest, "metadata", "name") in (SNAPSHOT_POLICY, FILES_POLICY)
    return is_named and manifest.get("kind") == "ValidatingAdmissionPolicy"


def refusing(patterns: Collection[str], policy: Manifest) -> Manifest:
    """Return the policy with these patterns instead of its own."""
    variables = [
        {**each, "expression": json.dumps(sorted(patterns))} if each.get("name") == _PATTERNS else each
        for each in mappings(policy, "spec", "variables")
    ]
    return {**policy, "spec": {**mapping(policy, "spec"), "variables": variables}}


def refused(manifests: Sequence[Manifest]) -> set[str]:
    """Return the patterns of the policies among these objects."""
    return {
        pattern
        for policy in filter(is_policy, manifests)
        for each in mappings(policy, "spec", "variables")
        if each.get("name") == _PATTERNS
        for pattern in json.loads(each["expression"])
    }


def excluded_patterns(manifests: Sequence[Manifest]) -> set[str]:
    """Return a pattern for each volume that these objects exclude outside NovaCron's own namespaces."""
    return {
        f"^{namespace}/{name}$".replace(".", "[.]")
        for namespace, name in _excluded_claims(manifests)
        if namespace not in (names.NAMESPACE, names.SYSTEM_NAMESPACE)
    }


def _excluded_claims(manifests: Sequence[Manifest]) -> Iterator[tuple[str, str]]:
    for claim in declared_claims(manifests):
        if not claim.is_excluded:
            continue
        is_template = claim.manifest is not None and qualified_kind(claim.owner) == "StatefulSet.apps"
        yield claim.owner.namespace, f"{claim.name}-{_pod_names(claim.owner)}" if is_template else claim.name

    for owner, manifest in volume_owners(manifests):
        for volume in excluded_ephemeral_volumes(owner, manifest):
            yield owner.namespace, f"{_pod_names(owner)}-{text(volume, 'name')}"


def _pod_names(owner: ObjectId) -> str:
    return owner.name + _POD_SUFFIXES.get(qualified_kind(owner), _GENERATED_POD_SUFFIX)
