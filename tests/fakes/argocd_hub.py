"""Write Applications to an API server in the way that Argo CD does, without running Argo CD."""

from __future__ import annotations

from typing import Final

from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object

_ANY_OBJECT: Final = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}

APPLICATION_CRD: Final[Object] = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "applications.argoproj.io"},
    "spec": {
        "group": "argoproj.io",
        "scope": "Namespaced",
        "names": {"kind": "Application", "plural": "applications"},
        "versions": [{"name": "v1alpha1", "served": True, "storage": True, "schema": _ANY_OBJECT}],
    },
}


def path_of(application: Object) -> str:
    """Return the path of an Application, or of a rollout's record."""
    metadata, plural = application["metadata"], f"{application['kind'].lower()}s"
    return f"/apis/{application['apiVersion']}/namespaces/{metadata['namespace']}/{plural}/{metadata['name']}"


def apply(hub: ControlPlane, application: Object, *, dry_run: bool = False) -> None:
    """Apply an Application as its rollout does."""
    query = "fieldManager=argocd-controller&force=true" + ("&dryRun=All" if dry_run else "")
    hub.request(f"{path_of(application)}?{query}", application, patch_type="apply-patch+yaml")


def healthy_status(application: Object, since: str) -> Object:
    """Return the status of an Application that has run its source healthily since this time."""
    source = application["spec"]["source"]
    revision = source["targetRevision"]
    compared = {"source": source, "destination": application["spec"]["destination"]}
    return {
        "sync": {"status": "Synced", "revision": revision, "comparedTo": compared},
        "health": {"status": "Healthy", "lastTransitionTime": since},
        "history": [{"id": 0, "deployedAt": since, "revision": revision, "source": source}],
        "operationState": {
            "operation": {},
            "phase": "Succeeded",
            "startedAt": since,
            "finishedAt": since,
            "syncResult": {"revision": revision},
        },
    }
