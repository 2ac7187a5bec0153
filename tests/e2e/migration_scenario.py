"""Follow the guide "Migrate from existing Applications" for a kustomize app and a chart with a claim."""

from __future__ import annotations

import json
import os
import re
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract.argocd.application import RESOURCES_FINALIZER
from tests.e2e.history.clusters import SIMULATED, Clusters, start_clusters
from tests.e2e.history.sources import Setup
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.kubectl import Object
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.platform.bare.fleet import run_in
from tests.repository import ROOT, Repository, git

_GUIDE: Final = ROOT / "docs/guides/migrate-applications.md"
_SOURCES: Final = Path(__file__).with_name("migration")
_TEAMS: Final = ("shop", "wiki")
_KINDS: Final = "deployments,pods,persistentvolumeclaims,services,configmaps,secrets"
_KUSTOMIZATION: Final = "fleet/manifests/production/shop/kustomization.yaml"
_SYNC_OPTIONS: Final = ["RespectIgnoreDifferences=true"]
"""Without this option, every sync of the old Application replaces the generated password."""
_APP: Final = "fleet/app/main.py"


def run_migration(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        migration = _Migration(start_clusters(suite, "migration", [Setup(runtime=False)], stack))
        report.simulated.update(SIMULATED)
        previous = None
        for name, step in (
            ("hand-written Applications deploy a kustomize app and a Helm chart", migration.deploy),
            ("a takeover that skips the first step is a danger", migration.try_shortcut),
            ("disarming the old Applications changes no object", migration.disarm),
            ("the takeover keeps every UID, pod and password", migration.take_over),
            ("a revert gives the objects back to the old Applications", migration.go_back),
            ("a second takeover keeps them too", migration.take_over),
            ("afterwards Argo CD removes fields and prunes objects", migration.turn_pruning_on),
        ):
            report.step(f"migration: {name}", step, needs=previous)
            previous = f"migration: {name}"


def _guide_block(language: str, containing: str) -> str:
    blocks = re.findall(rf"```{language}\n(.*?)```", _GUIDE.read_text(), re.DOTALL)
    return str(next(block for block in blocks if containing in block))


@dataclass
class _Migration:
    clusters: Clusters
    original: dict[str, object] = field(default_factory=dict)

    def deploy(self) -> None:
        for file in filter(Path.is_file, _SOURCES.rglob("*")):
            self._write(str(file.relative_to(_SOURCES)), file.read_text())
        self._write_applications(is_armed=True)
        self._write("argocd/apps/other.yaml", json.dumps(_argo_object("AppProject", "other", {})))
        root = self._application("root", "argocd/apps", argo.NAMESPACE, is_armed=True)
        self._write("argocd/root.yaml", json.dumps(root))
        namespaces = [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": team}} for team in _TEAMS
        ]
        project = {"sourceRepos": ["*"], "destinations": [{"name": "*", "server": "*", "namespace": "*"}]}
        self.clusters.git.push("Deploy with hand-written Applications")
        self.clusters.hub.kubectl.apply([*namespaces, _argo_object("AppProject", "teams", project), root])
        self._settle("root", *_TEAMS)
        self.original = self._state()
        check_equal("pods", 3, sum(name.startswith("Pod ") for name in self.original))

    def try_shortcut(self) -> None:
        self._add_to_fleet()
        check_contains("the Application shop (argocd/apps/shop.yaml) also delivers", self._novacron("synth"))
        check_contains("also delivers it", self._diff(code=1))
        git(self._root, "rm", "-q", *(f"argocd/apps/{team}.yaml" for team in _TEAMS))
        check_contains("the Application wiki deletes it", self._diff(code=1))
        git(self._root, "reset", "-q", "--hard")
        git(self._root, "clean", "-qfd")

    def disarm(self) -> None:
        self._write_applications(is_armed=False)
        self.clusters.git.push("Disarm the old Applications")
        self._settle("root")
        finalizers = self.clusters.hub.kubectl.shell(_guide_block("bash", "finalizers"))
        check_equal("finalizers", "", finalizers.strip())
        self._check_untouched()

    def take_over(self) -> None:
        self._add_to_fleet()
        git(self._root, "rm", "-q", *(f"argocd/apps/{team}.yaml" for team in _TEAMS))
        self._novacron("synth")
        verdicts = json.loads(self._diff("--json", code=0))["verdicts"]
        effects = {
            each["object"]: each["effect"] for each in verdicts if ".argoproj.io " not in each["object"]
        }
        effects = {name: effect for name, effect in effects.items() if re.search(r" (shop|wiki)/", name)}
        check_equal("the chart's Secret", "left in the cluster", effects.pop("Secret wiki/wiki"))
        check_equal("effects", ["taken over, unchanged"] * 6, list(effects.values()))
        self.clusters.git.push("Take the objects over")
        run_in(self._root, self.clusters.hub.kubectl, _guide_block("bash", "novacron connect"))
        self._settle("root", *self._generated_names, absent=_TEAMS)
        self._check_tracked_by(self._generated_names)
        self._check_untouched()

    def go_back(self) -> None:
        git(self._root, "revert", "--no-commit", "HEAD")
        self._novacron("synth")
        self.clusters.git.push("Revert the takeover")
        self._settle("root", *self._generated_names)
        for team in _TEAMS:
            self.clusters.argocd.cli("app", "sync", team)
        self._settle(*_TEAMS)
        self._check_tracked_by(_TEAMS)
        self._check_untouched()

    def turn_pruning_on(self) -> None:
        self._write(_KUSTOMIZATION, _guide_block("yaml", "resources").partition("replacements:")[0])
        self._write(_APP, re.sub(r"    for manifest .*\n( {8}.*\n)+", "", _guide_block("python", "Helm")))
        self._merge("Turn pruning on")
        self._check_untouched()
        Repository(root=self._root).change("apps/shop/web.yaml", "  minReadySeconds: 1\n", "")
        Repository(root=self._root).change("apps/shop/kustomization.yaml", ", settings.yaml", "")
        self._merge("Remove a field and an object")
        kubectl = self.clusters.hub.kubectl
        check_equal(
            "minReadySeconds", None, kubectl.get("deploy", "web", "-n", "shop")["spec"].get("minReadySeconds")
        )
        check_equal("the ConfigMap", None, kubectl.find("configmap", "settings", "-n", "shop"))

    @property
    def _root(self) -> Path:
        return self.clusters.git.work

    @property
    def _generated_names(self) -> tuple[str, ...]:
        return tuple(f"novacron-production-east-app-{team}" for team in _TEAMS)

    def _write(self, path: str, text: str) -> None:
        (self._root / path).parent.mkdir(parents=True, exist_ok=True)
        text = text.replace("GIT_URL", self.clusters.git.url).replace("CLUSTER", self.clusters.hub_name)
        (self._root / path).write_text(text)

    def _application(self, name: str, path: str, namespace: str, *, is_armed: bool) -> Object:
        spec: Object = {
            "project": "teams",
            "source": {"repoURL": self.clusters.git.url, "targetRevision": "main", "path": path},
            "destination": {"name": self.clusters.hub_name, "namespace": namespace},
            "ignoreDifferences": [{"kind": "Secret", "jsonPointers": ["/data"]}],
            "syncPolicy": {"syncOptions": _SYNC_OPTIONS},
        }
        application = _argo_object("Application", name, spec)
        if is_armed:
            application["metadata"]["finalizers"] = [RESOURCES_FINALIZER]
            spec["syncPolicy"]["automated"] = {"prune": True, "selfHeal": True}
        return application

    def _write_applications(self, *, is_armed: bool) -> None:
        for team, path in zip(_TEAMS, ("apps/shop", "charts/wiki"), strict=True):
            application = self._application(team, path, team, is_armed=is_armed)
            self._write(f"argocd/apps/{team}.yaml", yaml.safe_dump(application))

    def _add_to_fleet(self) -> None:
        self._write(_KUSTOMIZATION, _guide_block("yaml", "resources"))
        self._write(_APP, _guide_block("python", "Helm"))

    def _novacron(self, *arguments: str, code: int = 0) -> str:
        path = f"{BINARIES}{os.pathsep}{os.environ['PATH']}"
        result = Repository(root=self._root).novacron(*arguments, PATH=path, PYTHONDONTWRITEBYTECODE="1")
        check_equal(
            f"the exit code of {arguments[0]}: {result.stdout[-3000:]}{result.stderr}",
            code,
            result.returncode,
        )
        return result.stdout if arguments[0] == "diff" else result.stdout + result.stderr

    def _diff(self, *options: str, code: int) -> str:
        arguments = _guide_block("bash", "novacron diff").partition("novacron diff")[2].split()
        return self._novacron("diff", "HEAD", *arguments, *options, code=code)

    def _merge(self, message: str) -> None:
        self._novacron("synth")
        self.clusters.git.push(message)
        self._settle(*self._generated_names)

    def _settle(self, *names: str, absent: tuple[str, ...] = ()) -> None:
        """Wait until these Applications have synced the newest commit."""
        hub, head = self.clusters.hub, self.clusters.git.head
        applications: dict[str, Object] = {}

        def is_settled() -> bool:
            applications.clear()
            applications.update(
                {app["metadata"]["name"]: app for app in hub.request(argo.APPLICATIONS)["items"]}
            )
            are_synced = all(argo.is_settled(applications.get(name, {}), head) for name in names)
            return are_synced and applications.keys().isdisjoint(absent)

        def details() -> str:
            return "\n".join(argo.describe(app, name) for name, app in applications.items())

        wait_until(f"{', '.join(names)} to sync", is_settled, seconds=180, details=details, interval=2)

    def _live_objects(self) -> list[Object]:
        return [item for team in _TEAMS for item in self.clusters.hub.kubectl.items(_KINDS, "-n", team)]

    def _state(self) -> dict[str, object]:
        """Return the UID of every object, with its data or the start times of its containers."""
        state: dict[str, object] = {}
        for item in self._live_objects():
            metadata, containers = item["metadata"], item.get("status", {}).get("containerStatuses", ())
            state[f"{item['kind']} {metadata['namespace']}/{metadata['name']}"] = (
                metadata["uid"],
                metadata.get("deletionTimestamp"),
                item.get("data"),
                [container["state"] for container in containers],
            )
        return state

    def _check_untouched(self) -> None:
        check_equal("objects", self.original, self._state())

    def _check_tracked_by(self, names: tuple[str, ...]) -> None:
        owners = set()
        for item in self._live_objects():
            if item["kind"] in ("Deployment", "PersistentVolumeClaim", "Service"):
                owners.add(
                    item["metadata"]["annotations"]["argocd.argoproj.io/tracking-id"].partition(":")[0]
                )
        check_equal("the Applications that track the objects", set(names), owners)


def _argo_object(kind: str, name: str, spec: Object) -> Object:
    metadata = {"name": name, "namespace": argo.NAMESPACE}
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}
