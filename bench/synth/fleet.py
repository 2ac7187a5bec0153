"""Prepare NovaCron's side of the benchmark: fleet files of any size, and the cases that a user encounters."""

from __future__ import annotations

import itertools
import json
import shutil
import sys
from pathlib import Path
from typing import Any, Final

import yaml

from bench.measure import run_command
from tests.harness.toolchain import CHECKOUT
from tests.repository import standalone_fleet_file

FILE: Final = "fleet/production.yaml"


def write_fleet(regions: int | None, target: Path, source: Path = CHECKOUT) -> None:
    """Write the example fleet of `source` to `target`, either unchanged or scaled to `regions` regions.

    Scaling repeats the original regions. Each repetition gets unique names, hosts, buckets and health checks.
    """
    text = standalone_fleet_file("production", source)
    if regions is not None:
        fleet = yaml.safe_load(text)
        originals = fleet["regions"]
        repeated = zip(range(regions), itertools.cycle(originals))
        fleet["regions"] = [
            _renamed(region, originals, number // len(originals)) for number, region in repeated
        ]
        names = {region["name"] for region in fleet["regions"]}
        for region in fleet["regions"]:
            # The last repetition may lack the region that VMs are replicated to.
            region["vms"] = [each for each in region.get("vms", ()) if each["to"] in names]
        text = yaml.safe_dump(fleet, sort_keys=False)
    target.write_text(text)


def change_one_field(fleet: Path) -> None:
    """Change a single value: the minimum number of API replicas in the first region."""
    data = yaml.safe_load(fleet.read_text())
    api = data["regions"][0]["api"]
    api["minReplicas"] = api["minReplicas"] + 1 if api["minReplicas"] < 50 else 20
    fleet.write_text(yaml.safe_dump(data, sort_keys=False))


def _renamed(region: dict[str, Any], regions: list[dict[str, Any]], number: int) -> dict[str, Any]:
    """Return a copy of `region` with `number` appended to every region name, which makes the names unique."""
    text = json.dumps(region)
    for other in regions:
        text = text.replace(other["name"], f"{other['name']}-{number}")
    copy = json.loads(text)
    shared = copy.get("dns", {}).get("shared") or {}
    if "healthCheck" in shared:
        shared["healthCheck"] = f"{number:08x}{shared['healthCheck'][8:]}"
    # The secrets stay in the AWS region that the original name refers to.
    return {"secrets": {"aws": {"region": region["name"]}}, **copy}


def make_checkout(root: Path, source: Path = CHECKOUT) -> None:
    """Create a directory with everything that `novacron synth` needs except the fleet file."""
    (root / "fleet").mkdir(parents=True)
    shutil.copytree(source / "schemas", root / "schemas")


def add_app(root: Path) -> None:
    """Add an app with a patch, a cdk8s-plus workload, `allow_from` and a local Helm chart."""
    app = CHECKOUT / "tests/fakes/two_teams/fleet/app"
    shutil.copytree(app, root / "fleet/app", ignore=shutil.ignore_patterns("__pycache__"))


def command(root: Path) -> list[str]:
    return [sys.executable, "-m", "charts_py.cli", "synth", "--root", str(root)]


def diff_command(root: Path) -> list[str]:
    return [sys.executable, "-m", "charts_py.cli", "diff", "HEAD", "--root", str(root)]


def commit(root: Path) -> None:
    """Make `root` a Git repository with one commit."""
    (root / ".gitignore").write_text("/.novacron/\n")
    git = ("git", "-C", str(root), "-c", "user.name=bench", "-c", "user.email=bench@localhost")
    # Git would otherwise pack the objects in the background, during the measurements.
    for args in ("init --quiet --initial-branch=main", "add --all", "-c gc.auto=0 commit --quiet -m before"):
        run_command(*git, *args.split())


def remove_output(root: Path) -> None:
    for directory in (root / "generated", root / "argocd"):
        shutil.rmtree(directory, ignore_errors=True)


def set_argocd_mode(fleet: Path, mode: str) -> None:
    """Set `argocd.mode`, and remove the federation, which only a hub supports."""
    data = yaml.safe_load(fleet.read_text())
    data["argocd"]["mode"] = mode
    for settings in (data["defaults"], *data["regions"]):
        settings.pop("federation", None)
    fleet.write_text(yaml.safe_dump(data, sort_keys=False))


def add_workloads(root: Path, objects: int) -> None:
    """Add this many valid objects to one namespace, in one file for each workload."""
    directory = root / "fleet/manifests/production"
    directory.mkdir(parents=True)
    (directory / "namespace.yaml").write_text(_NAMESPACE)
    for number in range(objects // _WORKLOAD.count("apiVersion")):
        (directory / f"web-{number}.yaml").write_text(_WORKLOAD.replace("NAME", f"web-{number}"))


_NAMESPACE: Final = """\
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  labels: {pod-security.kubernetes.io/enforce: baseline}
"""

_WORKLOAD: Final = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME, namespace: shop}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec:
      containers:
        - name: web
          image: registry.example.com/web:1.0.0
          ports: [{name: http, containerPort: 8080}]
          envFrom: [{configMapRef: {name: NAME}}]
          livenessProbe: {httpGet: {port: http}}
          readinessProbe: {httpGet: {port: http}}
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: shop}
spec: {selector: {app: NAME}, ports: [{port: 80, targetPort: http}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: NAME, namespace: shop}
data: {MODE: fast}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: NAME, namespace: shop}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: NAME}}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: NAME, namespace: shop}
spec: {podSelector: {matchLabels: {app: NAME}}, ingress: [{ports: [{port: http}]}]}
"""
