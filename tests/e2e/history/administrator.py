"""Perform the manual steps that the guides ask of an administrator."""

from __future__ import annotations

import datetime
import time
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract import labels, names
from charts_py.contract.accessors import mappings, value_at
from charts_py.contract.manifest import ObjectId
from tests.docs.guide_examples import example
from tests.e2e.history import sources
from tests.e2e.history.clusters import Clusters
from tests.e2e.history.comparison import Key, Objects
from tests.harness import argo
from tests.harness.kubectl import Object, as_list

_APPROVED: Final = "argocd.argoproj.io/deletion-approved"
_NEEDS_DECISION: Final = ("waiting for pruning confirmation", "waiting for completion of hook")
"""The only states in which the troubleshooting guide asks an administrator to terminate a sync."""
_TERMINATE_AFTER_SECONDS: Final = 5


@dataclass(kw_only=True)
class Administrator:
    """The person who looks after Argo CD.

    Attributes:
        not_installed: The kinds in `argocd/install/` that are never applied.
        terminations: How many sync operations had to be terminated, because they blocked a newer commit.
    """

    clusters: Clusters
    not_installed: Collection[str] = ()
    installs_before_merge: bool = True
    terminations: int = 0
    _applied: dict[Path, bytes] = field(default_factory=dict)
    _outdated_since: dict[tuple[str, ...], float] = field(default_factory=dict)

    def apply_root_files(self) -> None:
        """Apply the new and changed files that no Application syncs, as the Argo CD guide instructs."""
        directory = self.clusters.git.work / "argocd"
        self._apply_install_files()
        roots = self._changed(directory.glob("novacron-*.yaml"))
        roots += self._changed(directory.glob(f"{sources.ENVIRONMENT}/*/novacron-*.yaml"))
        if roots:
            self.clusters.hub.kubectl("apply", *(f"--filename={root}" for root in roots))

        # A file that is removed and later restored must be applied again.
        self._applied = {file: content for file, content in self._applied.items() if file.exists()}

    def prepare_merge(self, verdicts: Mapping[Key, Object]) -> None:
        """Perform the steps that the upgrade notes and the diff ask for before a merge."""
        if self.installs_before_merge:
            self._apply_install_files()
        for (cluster, identity), verdict in verdicts.items():
            if any(risk["rule"] == "replicas-reset" for risk in verdict["risks"]):
                self._hand_over_replicas(cluster, identity)

    def _hand_over_replicas(self, cluster: str, workload: ObjectId) -> None:
        plane = self.clusters.planes[cluster]
        live = plane.kubectl.get(workload.kind, workload.name, "--namespace", workload.namespace)
        placeholders = {
            "Deployment": workload.kind,
            "name: web, namespace: shop": f"name: {workload.name}, namespace: {workload.namespace}",
            "replicas: 4": f"replicas: {live['spec']['replicas']}",
        }
        command = example("--field-manager=handover")
        for placeholder, value in placeholders.items():
            command = command.replace(placeholder, value)
        plane.kubectl.shell(command)

    def _apply_install_files(self) -> None:
        objects = []
        for file in self._changed(self.clusters.git.work.glob("argocd/install/*.yaml")):
            documents = yaml.safe_load_all(file.read_text())
            objects += [each for each in documents if each["kind"] not in self.not_installed]
        if objects:
            options = ("--server-side", "--field-manager=novacron", "--filename=-")
            self.clusters.hub.kubectl("apply", *options, stdin=as_list(objects))

    def _changed(self, files: Iterable[Path]) -> list[Path]:
        """Return the files that have changed, and record them as applied."""
        changed = []
        for file in sorted(files):
            content = file.read_bytes()
            if self._applied.get(file) != content:
                self._applied[file] = content
                changed.append(file)
        return changed

    def delete_root_applications(self, removed: Collection[Key]) -> set[Key]:
        """Delete the root Applications whose files are gone, as the guide to removing objects instructs.

        Returns:
            The removed Argo CD objects if there is such a root Application, because nothing prunes them.
        """
        abandoned = set()
        for layer in (*names.ALL_PARTS, names.ADD_ONS):
            name = names.argocd_application(layer)
            if not any(key[1].kind == "Application" and key[1].name == name for key in removed):
                continue
            delete = partial(self.clusters.hub.kubectl, "delete", "--namespace", argo.NAMESPACE)
            delete("application", name, "--ignore-not-found")
            delete("applicationset,application", "--selector", f"{labels.PART}={layer}")
            abandoned |= {key for key in removed if key[1].namespace == argo.NAMESPACE}
        return abandoned

    def confirm(
        self, application: Object, trees: Mapping[str, Objects], desired: Objects
    ) -> dict[Key, Object]:
        """Do what `argocd app confirm-deletion` does, if a sync waits only for objects that are not in Git.

        Args:
            application: Any Application.
            trees: The manifests by commit.
            desired: The manifests that the clusters should have now.

        Returns:
            The live objects that were waiting for this confirmation.
        """
        operation = value_at(application, "status", "operationState") or {}
        approved_at = value_at(application, "metadata", "annotations", _APPROVED) or ""
        is_asking = "operation" in application and "pruning confirmation" in operation.get("message", "")
        if not is_asking or approved_at >= operation["startedAt"]:
            return {}
        waiting = self._waiting(application, trees.get(argo.operation_revision(application), desired))
        if not waiting or waiting.keys() & desired.keys():
            return {}
        now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        patch = {"metadata": {"annotations": {_APPROVED: now}}}
        return waiting if argo.patch_if_unchanged(self.clusters.hub, application, patch) else {}

    def _waiting(self, application: Object, tree: Objects) -> dict[Key, Object]:
        """Return the Application's protected objects that exist, and that the synced commit lacks."""
        cluster = application["spec"]["destination"].get("name", self.clusters.hub_name)
        examples = {}
        for resource in mappings(application, "status", "resources"):
            group, namespace = resource.get("group", ""), resource.get("namespace", "")
            identity = ObjectId(
                group=group, kind=resource["kind"], namespace=namespace, name=resource["name"]
            )
            if resource.get("requiresDeletionConfirmation") and (cluster, identity) not in tree:
                api_version = f"{group}/{resource['version']}".removeprefix("/")
                examples[cluster, identity] = {"apiVersion": api_version, "kind": resource["kind"]}
        live = self.clusters.read_live(examples)
        return {key: live[key] for key in examples if key in live}

    def release(self, application: Object) -> None:
        """Do what `argocd app terminate-op` does, if the sync of an older commit blocks the newest one."""
        if not argo.is_outdated(application):
            return
        operation = application["status"]["operationState"]
        if not operation.get("message", "").startswith(_NEEDS_DECISION):
            return
        attempt = application["metadata"]["uid"], operation["startedAt"], argo.operation_revision(application)
        since = self._outdated_since.setdefault(attempt, time.monotonic())
        if time.monotonic() - since > _TERMINATE_AFTER_SECONDS:
            patch = {"status": {"operationState": {"phase": "Terminating"}}}
            self.terminations += argo.patch_if_unchanged(self.clusters.hub, application, patch)
