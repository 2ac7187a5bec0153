"""Small objects, and a Git repository that holds them, as a tool other than NovaCron would write it."""

import contextlib
import io
import json
import os
from dataclasses import dataclass
from pathlib import Path

import yaml

from charts_py import cli
from tests.repository import git

URL = "https://example.com/team/config.git"
FINALIZER = "resources-finalizer.argocd.argoproj.io"


def metadata(name, namespace=None, **annotations):
    fields = {"name": name, "namespace": namespace, "annotations": annotations}
    return {key: value for key, value in fields.items() if value}


def deployment(replicas=2, name="web", namespace=None):
    labels = {"app": name}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web:1.0"}]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": dict(labels)}, "template": pod}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": metadata(name, namespace),
        "spec": spec,
    }


def volume(sync_options="", namespace=None):
    annotations = {"argocd.argoproj.io/sync-options": sync_options} if sync_options else {}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata("data", namespace, **annotations),
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }


def crd():
    spec_schema = {"type": "object", "properties": {"size": {"type": "integer"}}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec_schema}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.example.com"},
        "spec": {
            "group": "example.com",
            "scope": "Namespaced",
            "names": {"kind": "Widget", "plural": "widgets"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }


def application(path="out/shop", *, name="shop", cluster="eu", finalizer=False, policy=None, **source):
    spec = {
        "project": "default",
        "source": {"repoURL": URL, "path": path, **source},
        "destination": {"name": cluster, "namespace": "shop"},
        "syncPolicy": {"automated": {"prune": True}} if policy is None else policy,
    }
    fields = {**metadata(name, "argocd"), **({"finalizers": [FINALIZER]} if finalizer else {})}
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": fields, "spec": spec}


def application_set(generator, template, **spec):
    body = {"metadata": {"name": template["metadata"]["name"]}, "spec": template["spec"]}
    return {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "ApplicationSet",
        "metadata": metadata("all", "argocd"),
        "spec": {"generators": [generator], "template": body, **spec},
    }


def cluster_secret(name, **labels):
    fields = {**metadata(name, "argocd"), "labels": {"argocd.argoproj.io/secret-type": "cluster", **labels}}
    data = {"name": name, "server": f"https://{name}.example.com"}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": fields, "stringData": data}


PRUNED, LEFT, PATCHED, CREATED = "pruned", "left in the cluster", "patched in place", "created"
VOLUME = "PersistentVolumeClaim shop/data"
SHOP = {"out/shop/web.yaml": deployment(), "out/shop/data.yaml": volume()}


def effects(report):
    return {(verdict["object"], verdict["effect"], *verdict["clusters"]) for verdict in report["verdicts"]}


def dangers(report):
    rules = set()
    for verdict in report["verdicts"]:
        rules.update(risk["rule"] for risk in verdict["risks"] if risk["severity"] == "danger")
    return rules


def not_evaluated(report):
    return {(entry["file"], entry["application"]) for entry in report["not_evaluated"]}


def states(report):
    return {file["path"]: file["state"] for file in report["files"]}


def waiver(rule, name, expires="2999-01-01"):
    return {"waivers": [{"rule": rule, "object": name, "reason": "It is a cache.", "expires": expires}]}


@dataclass
class ManifestRepository:
    """A repository whose manifests are in `out/`."""

    root: Path

    def write(self, files):
        """Write text, bytes, an object or a list of objects to each path. None deletes the file."""
        for name, content in files.items():
            path = self.root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if content is None:
                path.unlink()
            elif isinstance(content, str):
                path.write_text(content)
            elif isinstance(content, bytes):
                path.write_bytes(content)
            else:
                documents = content if isinstance(content, list) else [content]
                path.write_text(yaml.safe_dump_all(documents, sort_keys=False))

    def commit(self, files):
        self.write(files)
        for command in (("init", "--quiet"), ("add", "--all"), ("commit", "--quiet", "--message", "Render")):
            git(self.root, *command)

    def run(self, *argv):
        """Run a command in this process, and return its exit code and its output."""
        output = io.StringIO()
        with contextlib.chdir(self.root), contextlib.redirect_stdout(output):
            arguments = cli.build_parser(argv).parse_args(map(os.fspath, argv))
            return arguments.run(arguments), output.getvalue()

    def diff(self, before, changes, *options):
        """Commit files, change them, and return the JSON report."""
        self.commit(before)
        self.write(changes)
        return self.report(*options)

    def report(self, *options):
        return json.loads(self.run("diff", "HEAD", "--directory", "out", "--json", *options)[1])

    def diff_exit_code(self):
        """Return the exit code of the documented check for the working tree."""
        return self.run("diff", "HEAD", "--directory", "out", "--fail-on", "danger")[0]

    def validate(self, files, *options):
        self.write(files)
        return json.loads(self.run("validate", "out", "--json", *options)[1])
