"""Review a change between two sets of manifests, without Git or a fleet file."""

import json

import yaml

from charts_py.contract.manifest import ObjectId
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.review.fleet.files import review_files

REGION = "production/one"


def manifest(kind, name, body="", namespace="shop", **metadata):
    """Return an object of a kind such as `Deployment.apps`. `body` has its other fields, as YAML or data."""
    kind, _, group = kind.partition(".")
    metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **metadata}
    fields = yaml.safe_load(body) if isinstance(body, str) else body
    return {"apiVersion": f"{group}/v1".lstrip("/"), "kind": kind, "metadata": metadata, **(fields or {})}


def workload(name, pod="containers: [{name: main}]", kind="Deployment.apps", **options):
    template = {"metadata": {"labels": {"app": name}}, "spec": yaml.safe_load(pod)}
    return manifest(kind, name, {"spec": {"template": template}}, **options)


class _Lookup:
    def __init__(self, files):
        self._files = files

    def clusters(self):
        return sorted({"/".join(path.split("/")[1:3]) for path in self._files})

    def kinds(self, cluster):
        return {value["kind"] for value in self._files.values()}

    def of_kind(self, cluster, kind):
        in_region = (value for path, value in self._files.items() if path.startswith(f"generated/{cluster}/"))
        return [value for value in in_region if value["kind"] == kind]

    def in_directory(self, directory):
        return [value for path, value in self._files.items() if path.startswith(f"{directory}/")]

    def copies(self, path):
        return ()


def _files(layers):
    files = {}
    for layer, manifests in (layers if isinstance(layers, dict) else {f"{REGION}/app": layers}).items():
        for value in manifests:
            files[f"generated/{layer}/shop/{str(ObjectId.of(value)).replace('/', '_')}.json"] = value
    return files


def _content(value):
    return None if value is None else json.dumps(value).encode()


def verdicts(before, after, destinations=None):
    """Return the verdicts. Each side is a list of objects, or such lists by `ENVIRONMENT/REGION/LAYER`."""
    old, new = _files(before), _files(after)
    files = [
        ChangedFile(path=path, old=_content(old.get(path)), new=_content(new.get(path)))
        for path in {**old, **new}
        if old.get(path) != new.get(path)
    ]
    return review_files(files, _Lookup(new), destinations)


def risks(before, after, kind=None, destinations=None):
    """Return the risks of all objects, or of the objects of one kind."""
    result = []
    for verdict in verdicts(before, after, destinations):
        if kind in (None, verdict.object.kind):
            result += verdict.risks
    return result


def ratings(*arguments, **options):
    """Return the risks as a set of strings such as `danger policy-removed`."""
    return {f"{risk.severity.name.lower()} {risk.rule}" for risk in risks(*arguments, **options)}
