"""Hand an Application over to a rollout, or an object to another Application, without deleting it.

The rollout's Application lists its handovers in the annotation `labels.HANDOVER`. Each run carries them
forward until `novacron synth --forget-removed`, because Git does not show when a cluster has completed one.

The annotation has `adopted`, `released` or both.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import mappings, text, texts
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources.argocd.projects import argocd_object

if TYPE_CHECKING:
    from charts_py.contract.settings.delivery import ArgoCd

ADOPTION_ANNOTATIONS: Final = {
    "argocd.argoproj.io/client-side-apply-migration-manager": "argocd-applicationset-controller"
}
"""Makes a rollout take over the fields that an ApplicationSet wrote to an Application. Its next apply then
removes the owner reference, with which Argo CD would never prune that Application.
"""

_METADATA: Final = [
    f"/metadata/{field}" for field in ("annotations", "finalizers", "labels", "ownerReferences")
]
_CONTENT: Final = '.[keys[] | select(. != "apiVersion" and . != "kind" and . != "metadata")]'
_KARMADA_ID: Final = "propagationpolicy.karmada.io/permanent-id"


def skipped_copy(manifest: Manifest) -> Manifest:
    """Return a copy of an object that its previous Application neither applies nor prunes.

    The previous and the next owner sync independently, so the previous one would otherwise prune the object
    if it synced first. The copy is complete, because Argo CD sends it to the API server in a dry run.
    """
    return with_annotation(manifest, labels.HOOK, "Skip")


def keeping_applications(spec: dict[str, Any], names: Sequence[str]) -> dict[str, Any]:
    """Return the spec of a rollout's ApplicationSet that neither deletes nor updates these Applications.

    It has created them earlier, and the rollout is about to adopt them. Their template is used only if one is
    missing, and never syncs. The policy `create-update` is no alternative: a controller can forbid it, and
    deleting the ApplicationSet would then leave the rollout behind.
    """
    (generator,), template = spec["generators"], spec["template"]
    source = {
        "repoURL": template["spec"]["source"]["repoURL"],
        "path": generator["list"]["elements"][0]["path"],
    }
    placeholder = {field: template["spec"][field] for field in ("project", "destination")}
    return {
        "generators": [
            {"list": {**generator["list"], "template": template}},
            {"list": {"elements": [{"application": name} for name in names]}},
        ],
        "template": {"metadata": {"name": "{{.application}}"}, "spec": {**placeholder, "source": source}},
        "ignoreApplicationDifferences": [
            {"name": name, "jsonPointers": [*_METADATA, "/spec"]} for name in names
        ],
        "syncPolicy": {"preserveResourcesOnDeletion": True},
    }


def unowned_applications(application_set: Manifest) -> set[str]:
    """Return the names of the Applications that an ApplicationSet lists although a rollout owns them."""
    rules = mappings(application_set, "spec", "ignoreApplicationDifferences")
    return {text(rule, "name") for rule in rules if set(_METADATA) <= set(texts(rule, "jsonPointers"))}


def ignore_rules(objects: Collection[ObjectId]) -> list[dict[str, Any]]:
    """Return the `ignoreDifferences` entries with which these objects are never OutOfSync.

    With `RespectIgnoreDifferences`, Argo CD applies the live values of ignored fields, and then owns them.
    The entries therefore do not ignore the `Skip` hook annotation or Karmada's immutable label.
    """
    fields = [_metadata_except("labels", _KARMADA_ID), _metadata_except("annotations", labels.HOOK), _CONTENT]
    return [
        {
            "group": identity.group,
            "kind": identity.kind,
            "name": identity.name,
            **({"namespace": identity.namespace} if identity.namespace else {}),
            "jqPathExpressions": fields,
        }
        for identity in sorted(objects)
    ]


def _metadata_except(field: str, key: str) -> str:
    """Return a jq path to all entries but `key`. It leaves no empty map, which differs from a missing one."""
    return f'.metadata.{field} | if .["{key}"] then .[keys[] | select(. != "{key}")] else . end'


def release_set(argocd: ArgoCd, application: Manifest) -> Manifest:
    """Return an ApplicationSet that updates only the `ignoreDifferences` of a rollout's Application.

    A rollout that is held in an earlier region does not update the Application, which would keep reverting
    the objects that have moved to another one. The root Application syncs this ApplicationSet without
    waiting. It sets no owner reference, so deleting it leaves the Application in place.
    """
    name, spec = application["metadata"]["name"], application["spec"]
    fields = ("project", "source", "destination", "ignoreDifferences")
    body = {
        "goTemplate": True,
        "generators": [{"list": {"elements": [{"application": name}]}}],
        "template": {
            "metadata": {"name": "{{.application}}"},
            "spec": {field: spec[field] for field in fields if field in spec},
        },
        "ignoreApplicationDifferences": [
            {
                "name": name,
                "jsonPointers": _METADATA,
                "jqPathExpressions": ['.spec | .[keys[] | select(. != "ignoreDifferences")]'],
            }
        ],
        "syncPolicy": {"preserveResourcesOnDeletion": True},
    }
    return argocd_object(argocd, "ApplicationSet", f"{name}-released", body)
