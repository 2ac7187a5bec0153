"""Changes whose sync cannot finish, and similar changes whose sync can. Each case is one Application."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract import labels
from charts_py.review.rules.apply_modes import MAX_ANNOTATION_BYTES
from tests.harness.kubectl import Object
from tests.repository import Repository

_RULES: Final = ("apply-fails", "hook-needs-later-object", "rollout-waits-for-volume", "sync-deadlock")
BINDING_MODES: Final = {"waits": "WaitForFirstConsumer", "immediate": "Immediate"}


@dataclass(frozen=True, kw_only=True)
class Case:
    before: Sequence[Object] = ()
    after: Sequence[Object]
    old_options: Sequence[str] = ()
    new_options: Sequence[str] = ()
    ignored: Sequence[Object] = ()
    """The `ignoreDifferences` after the change."""
    risk: str = ""
    """The severity and the ID that the diff must report. Empty if the sync finishes."""
    message: str = ""
    """A regular expression for part of the message of Argo CD's unfinished sync."""


def _object(kind: str, name: str, **fields: Any) -> Object:
    kind, _, group = kind.partition(".")
    return {"apiVersion": f"{group}/v1".lstrip("/"), "kind": kind, "metadata": {"name": name}, **fields}


def _annotated(manifest: Object, name: str, value: str) -> Object:
    annotations = {**manifest["metadata"].get("annotations", {}), name: value}
    return {**manifest, "metadata": {**manifest["metadata"], "annotations": annotations}}


def _later(manifest: Object) -> Object:
    return _annotated(manifest, labels.SYNC_WAVE, "1")


def _hook(manifest: Object, phase: str = "PreSync") -> Object:
    return _annotated(manifest, labels.HOOK, phase)


def _template(**pod: Any) -> Object:
    containers = [{"name": "main", "image": "web:1.0"}]
    return {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": containers, **pod}}


def _web(*, rolling: Object | None = None, **pod: Any) -> Object:
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": _template(**pod)}
    if rolling:
        spec["strategy"] = {"rollingUpdate": rolling}
    return _object("Deployment.apps", "web", spec=spec)


def _job(**pod: Any) -> Object:
    return _object("Job.batch", "migrate", spec={"template": _template(restartPolicy="Never", **pod)})


def _claim(storage_class: str, mode: str = "ReadWriteOnce") -> Object:
    resources = {"requests": {"storage": "1Gi"}}
    spec = {"storageClassName": storage_class, "accessModes": [mode], "resources": resources}
    return _object("PersistentVolumeClaim", "data", spec=spec)


def _settings(value: str = "a") -> Object:
    return _object("ConfigMap", "settings", data={"key": value})


def open_crd(kind: str, group: str) -> Object:
    """Return a CRD that accepts any fields."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    plural = f"{kind.lower()}s"
    spec = {
        "group": group,
        "scope": "Namespaced",
        "names": {"kind": kind, "plural": plural},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    return _object("CustomResourceDefinition.apiextensions.k8s.io", f"{plural}.{group}", spec=spec)


_SERVER_SIDE: Final = ("ServerSideApply=true",)
_REPLACE: Final = ("Replace=true",)
_STOP_FIRST: Final = {"maxSurge": 0, "maxUnavailable": "100%"}
_DATA: Final = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
_CONFIG: Final = [{"name": "config", "configMap": {"name": "settings"}}]
_TOKEN: Final = [{"name": "token", "secret": {"secretName": "token"}}]
_LARGE: Final = _settings("x" * MAX_ANNOTATION_BYTES)
_ACCOUNT: Final = _object("ServiceAccount", "web")
_WEB_WITH_DATA: Final = _web(volumes=_DATA, rolling=_STOP_FIRST)
_BOUND: Final = _claim("immediate")
_EXCLUSIVE: Final = _claim("immediate", "ReadWriteOncePod")
_FORCED_JOB: Final = _annotated(_job(), labels.SYNC_OPTIONS, "Force=true")
_CERTIFICATE: Final = _object(
    "Certificate.cert-manager.io", "web", spec={"secretName": "token", "issuerRef": {"name": "own"}}
)
_ISSUER: Final = _object("Issuer.cert-manager.io", "own", spec={"selfSigned": {}})
_EXTERNAL_SECRET: Final = _object(
    "ExternalSecret.external-secrets.io", "token", spec={"secretStoreRef": {"name": "own"}}
)
_STORE: Final = _object("SecretStore.external-secrets.io", "own", spec={"provider": {"fake": {"data": []}}})

_REFUSED: Final = "danger apply-fails"
_DEADLOCK: Final = "danger sync-deadlock"
_HOOK_DEADLOCK: Final = "danger hook-needs-later-object"
_TOO_LONG: Final = "metadata.annotations: Too long"
_WAITS_FOR_WEB: Final = "waiting for healthy state of apps/Deployment/web"
_WAITS_FOR_HOOK: Final = "waiting for completion of hook batch/Job/migrate"

CASES: Final = {
    "too-large": Case(after=[_LARGE], risk=_REFUSED, message=_TOO_LONG),
    "too-large-when-escaped": Case(after=[_settings("<" * 44_000)], risk=_REFUSED, message=_TOO_LONG),
    "just-below-limit": Case(after=[_settings("x" * (MAX_ANNOTATION_BYTES - 1000))]),
    "large-server-side": Case(after=[_annotated(_LARGE, labels.SYNC_OPTIONS, *_SERVER_SIDE)]),
    "large-replaced": Case(after=[_LARGE], new_options=_REPLACE),
    "server-side-turned-off": Case(
        before=[_LARGE], after=[_LARGE], old_options=_SERVER_SIDE, risk=_REFUSED, message=_TOO_LONG
    ),
    "replaced-claim": Case(
        before=[_BOUND], after=[_BOUND], new_options=_REPLACE, risk=_REFUSED, message="spec is immutable"
    ),
    "replaced-job": Case(
        before=[_job()], after=[_job()], new_options=_REPLACE, risk=_REFUSED, message="spec.selector"
    ),
    "recreated-job": Case(before=[_FORCED_JOB], after=[_FORCED_JOB], new_options=_REPLACE),
    "ignored-managed-fields": Case(
        before=[_STORE],
        after=[_STORE],
        old_options=_SERVER_SIDE,
        new_options=[*_SERVER_SIDE, "RespectIgnoreDifferences=true"],
        ignored=[{"group": "*", "kind": "SecretStore", "jqPathExpressions": [".metadata.managedFields"]}],
        risk="warning apply-fails",
        # Up to Argo CD 3.5, the API server refuses the apply. Version 3.6 fails while it builds the object.
        message="managedFields must be nil|Failed to normalize target resources",
    ),
    "claim-before-pod": Case(
        after=[_claim("waits"), _later(_WEB_WITH_DATA)],
        risk=_DEADLOCK,
        message="waiting for healthy state of /PersistentVolumeClaim/data",
    ),
    "immediate-claim-before-pod": Case(after=[_BOUND, _later(_WEB_WITH_DATA)]),
    "claim-with-pod": Case(after=[_claim("waits"), _WEB_WITH_DATA]),
    "later-claim": Case(after=[_WEB_WITH_DATA, _later(_BOUND)], risk=_DEADLOCK, message=_WAITS_FOR_WEB),
    "later-account": Case(
        after=[_web(serviceAccountName="web"), _later(_ACCOUNT)], risk=_DEADLOCK, message=_WAITS_FOR_WEB
    ),
    "later-priority-class": Case(
        after=[
            _web(priorityClassName="high"),
            _later(_object("PriorityClass.scheduling.k8s.io", "high", value=1)),
        ],
        risk=_DEADLOCK,
        message=_WAITS_FOR_WEB,
    ),
    "later-config": Case(
        before=[_web()],
        after=[_web(volumes=_CONFIG), _later(_settings())],
        risk=_DEADLOCK,
        message=_WAITS_FOR_WEB,
    ),
    "config-with-pod": Case(before=[_web()], after=[_web(volumes=_CONFIG), _settings()]),
    "later-external-secret": Case(
        after=[_web(volumes=_TOKEN), _STORE, _later(_EXTERNAL_SECRET)], risk=_DEADLOCK, message=_WAITS_FOR_WEB
    ),
    "later-secret-store": Case(
        after=[_EXTERNAL_SECRET, _later(_STORE)], risk=_DEADLOCK, message="ExternalSecret/token"
    ),
    "later-issuer": Case(after=[_CERTIFICATE, _later(_ISSUER)], risk=_DEADLOCK, message="Certificate/web"),
    "issuer-and-store-in-time": Case(after=[_CERTIFICATE, _ISSUER, _EXTERNAL_SECRET, _STORE]),
    "later-crd": Case(
        after=[_object("Widget.example.com", "one"), _later(open_crd("Widget", "example.com"))]
    ),
    "hook-before-account": Case(
        after=[_hook(_job(serviceAccountName="web")), _ACCOUNT], risk=_HOOK_DEADLOCK, message=_WAITS_FOR_HOOK
    ),
    "hook-before-heavier-hook": Case(
        after=[
            _hook(_job(serviceAccountName="web")),
            _annotated(_hook(_ACCOUNT), "helm.sh/hook-weight", "5"),
        ],
        risk=_HOOK_DEADLOCK,
        message=_WAITS_FOR_HOOK,
    ),
    "hook-with-account": Case(after=[_hook(_job(serviceAccountName="web"), "Sync"), _ACCOUNT]),
    "rolling-update-on-volume": Case(
        before=[_EXCLUSIVE, _WEB_WITH_DATA],
        after=[_EXCLUSIVE, _web(volumes=_DATA, hostname="new")],
        risk="warning rollout-waits-for-volume",
        message=_WAITS_FOR_WEB,
    ),
    "old-pod-stops-first": Case(
        before=[_EXCLUSIVE, _web(volumes=_DATA)],
        after=[_EXCLUSIVE, _web(volumes=_DATA, hostname="new", rolling=_STOP_FIRST)],
        old_options=_SERVER_SIDE,
        new_options=_SERVER_SIDE,
    ),
}
_CLASSES: Final = [
    _object(
        "StorageClass.storage.k8s.io",
        name,
        provisioner="kubernetes.io/no-provisioner",
        volumeBindingMode=mode,
    )
    for name, mode in BINDING_MODES.items()
]
APPLICATIONS: Final = {**CASES, "storage": Case(before=_CLASSES, after=_CLASSES)}


def write_revision(root: Path, url: str, *, is_changed: bool) -> None:
    """Write all Applications to `argocd/`, and their objects to `apps/`."""
    for name, case in APPLICATIONS.items():
        # The marker changes in the last wave, so every Application syncs and waits for its other objects.
        marker = _object("ConfigMap", "marker", data={"changed": str(is_changed)})
        objects = [*(case.after if is_changed else case.before), _annotated(marker, labels.SYNC_WAVE, "9")]
        options = case.new_options if is_changed else case.old_options
        spec = {
            "project": "default",
            "source": {"repoURL": url, "path": f"apps/{name}"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": name},
            "syncPolicy": {"automated": {"prune": True}, "syncOptions": ["CreateNamespace=true", *options]},
            "ignoreDifferences": case.ignored if is_changed else [],
        }
        application = {**_object("Application", name, spec=spec), "apiVersion": "argoproj.io/v1alpha1"}
        application["metadata"]["namespace"] = "argocd"
        _write(root / "argocd" / f"{name}.yaml", [application])
        _write(root / "apps" / name / "objects.yaml", objects)


def _write(path: Path, objects: Sequence[Object]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(yaml.safe_dump_all(objects))


def predictions(root: Path) -> dict[str, str]:
    """Run the diff for the uncommitted change, and return the sync risks of each case."""
    result = Repository(root=root).novacron("diff", "HEAD", "--directory", ".", "--json")
    assert result.stdout, result.stderr
    risks: dict[str, list[str]] = {name: [] for name in CASES}
    for verdict in json.loads(result.stdout)["verdicts"]:
        namespace, _, name = verdict["object"].split()[1].rpartition("/")
        for risk in verdict["risks"]:
            if risk["rule"] in _RULES:
                risks[name if namespace == "argocd" else namespace].append(
                    f"{risk['severity']} {risk['rule']}"
                )
    return {name: ", ".join(entries) for name, entries in risks.items()}
