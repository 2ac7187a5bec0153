"""Restart the pods of a workload that opts in when their ConfigMaps or Secrets change. No I/O."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.kinds import is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources.patch import patched
from charts_py.validation.checks.pods import PodTemplate, pod_template
from charts_py.validation.checks.rules.config import references
from charts_py.validation.checks.secret_producers import declared_secret

_Key = tuple[str, str, str]
"""The kind, namespace and name of a ConfigMap or Secret."""

_CONTENT_FIELDS: Final = ("data", "binaryData", "stringData", "spec")
"""`spec` is the content of a SealedSecret or an ExternalSecret, as far as Git knows it."""


def with_config_checksums(objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    """Return the objects with a checksum in the pod template of each workload that asks for one."""
    result = list(objects)
    digests: Mapping[_Key, str] | None = None
    for position, placed in enumerate(objects):
        if not _opts_in(placed.manifest):
            continue
        pod = pod_template(ObjectId.of(placed.manifest), placed.manifest)
        # The template of a Job is immutable, and each run of a CronJob reads the current values.
        if pod is None or not pod.long_running:
            continue
        if digests is None:
            digests = _digests([item.manifest for item in objects])
        annotations = {labels.CONFIG_CHECKSUM: _checksum(pod, digests)}
        change = {"spec": {"template": {"metadata": {"annotations": annotations}}}}
        # The original gets the checksum too, so that it does not count as a patch by the user's app.
        result[position] = placed.converted(partial(patched, change=change))
    return result


def _opts_in(manifest: Manifest) -> bool:
    annotation = ("metadata", "annotations", labels.RESTART_ON_CONFIG_CHANGE)
    values = (text(manifest, *annotation), text(manifest, "spec", "template", *annotation))
    return "true" in values and not is_sops_encrypted(manifest)


def _digests(manifests: Sequence[Manifest]) -> dict[_Key, str]:
    by_id = {ObjectId.of(manifest): manifest for manifest in manifests}
    sources: dict[_Key, Manifest] = {}
    for identity, manifest in by_id.items():
        if (identity.group, identity.kind) == ("", "ConfigMap"):
            sources["ConfigMap", identity.namespace, identity.name] = manifest

        producer = declared_secret(identity, manifest)
        # cert-manager issues a certificate well after the sync, so restarted pods would read the old one.
        if producer is not None and identity.kind != "Certificate":
            sources["Secret", identity.namespace, producer.secret.name] = manifest
    return {
        key: json_digest([manifest.get(field) or {} for field in _CONTENT_FIELDS])
        for key, manifest in sources.items()
    }


def _checksum(pod: PodTemplate, digests: Mapping[_Key, str]) -> str:
    keys = set()
    for reference in references(pod):
        # The kubelet reads a pull secret again for each pull.
        if "imagePullSecrets" not in reference.field:
            keys.add((reference.kind, pod.namespace, reference.name))
    return json_digest([(key, digests[key]) for key in sorted(keys) if key in digests])


def json_digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:32]
