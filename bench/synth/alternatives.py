"""Convert NovaCron's output into input for Helm, Kustomize and cdk8s, and define their commands."""

from __future__ import annotations

import json
import math
import shutil
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from bench.measure import build_argv
from charts_py.charts.nodejs import node_executable, npm_command
from charts_py.contract import names
from charts_py.fleet.read import read_fleet
from tests.harness.toolchain import BINARIES, CHECKOUT
from tools.run_kubeconform import SCHEMA_LOCATION, write_schemas

Objects = dict[str, list[dict[str, Any]]]
"""Keyed by cluster: `<environment>-<region>`, `<environment>-federation` or `argocd`."""

HELM_BRACES: Final = '{{ "{{" }}'
HELM_PER_OBJECT: Final = "helm template, a file per object"
HELM_PER_CLUSTER: Final = "helm template, a file per cluster"
HELM_VALIDATED: Final = "helm template with kubeconform, a file per object"
_HELM: Final = "{tools}/helm template bench {folder}"
_CHART: Final = "apiVersion: v2\nname: bench\nversion: 1.0.0\n"
MODULES: Final = CHECKOUT / ".novacron" / "bench" / "cdk8s-ts"
_APP: Final = Path(__file__).with_name("cdk8s-ts")


def read_tree(root: Path) -> Objects:
    """Read every object under `generated/` and `argocd/` in `root`.

    Different clusters have objects of the same name, which Kustomize rejects in one list. Each generated
    object therefore gets its cluster's name appended.
    """
    by_cluster: Objects = {}
    for file in sorted(root.glob("generated/*/*/**/*.yaml")):
        environment, region, layer = file.relative_to(root / "generated").parts[:3]
        cluster = f"{environment}-{layer if layer == names.FEDERATION else region}"
        by_cluster.setdefault(cluster, []).extend(parse(file.read_text()))
    for cluster, objects in by_cluster.items():
        for each in objects:
            each["metadata"]["name"] += f"-{cluster}"
    by_cluster["argocd"] = [
        each for file in sorted(root.glob("argocd/**/*.yaml")) for each in parse(file.read_text())
    ]
    return by_cluster


def parse(text: str) -> list[dict[str, Any]]:
    return [each for each in yaml.load_all(text, yaml.CSafeLoader) if each and "kind" in each]


def all_objects(objects: Objects) -> list[dict[str, Any]]:
    return [each for cluster_objects in objects.values() for each in cluster_objects]


def _write_chart_per_object(objects: Objects, directory: Path) -> None:
    _write_objects(all_objects(objects), directory / "templates", HELM_BRACES)
    (directory / "Chart.yaml").write_text(_CHART)


def _write_chart_and_schemas(objects: Objects, directory: Path) -> None:
    """Write the schemas that NovaCron uses next to the chart, so that kubeconform downloads none."""
    _write_chart_per_object(objects, directory / "chart")
    (directory / "schemas").mkdir()
    kubernetes = read_fleet(CHECKOUT / "fleet")[0].regions[0].kubernetes
    write_schemas(directory / "schemas", all_objects(objects), kubernetes)


def _write_chart_per_cluster(objects: Objects, directory: Path) -> None:
    (directory / "templates").mkdir(parents=True)
    for cluster, cluster_objects in objects.items():
        text = "---\n".join(map(_to_yaml, cluster_objects))
        (directory / "templates" / f"{cluster}.yaml").write_text(text.replace("{{", HELM_BRACES))
    (directory / "Chart.yaml").write_text(_CHART)


def _to_yaml(manifest: dict[str, Any]) -> str:
    text: str = yaml.dump(manifest, Dumper=yaml.CSafeDumper, sort_keys=False)
    return text


def _write_kustomization(objects: Sequence[dict[str, Any]], directory: Path) -> None:
    resources = [f"objects/{name}" for name in _write_objects(objects, directory / "objects")]
    header = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization"}
    (directory / "kustomization.yaml").write_text(yaml.safe_dump({**header, "resources": resources}))


def _write_kustomization_per_cluster(objects: Objects, directory: Path) -> None:
    for cluster, cluster_objects in objects.items():
        _write_kustomization(cluster_objects, directory / cluster)


def _write_cdk8s_app(objects: Objects, directory: Path) -> None:
    """Write a cdk8s app that creates one `ApiObject` for each object."""
    shutil.copytree(_APP, directory)
    (directory / "node_modules").symlink_to(MODULES / "node_modules")
    (directory / "objects.json").write_text(json.dumps(objects))


def _write_objects(objects: Sequence[dict[str, Any]], directory: Path, braces: str = "{{") -> list[str]:
    """Write one file for each object, and return the file names.

    `braces` replaces `{{`. Alerts and ApplicationSets contain such braces, which a template must escape.
    """
    directory.mkdir(parents=True)
    files = {f"{number:05}.yaml": manifest for number, manifest in enumerate(objects)}
    for name, manifest in files.items():
        (directory / name).write_text(_to_yaml(manifest).replace("{{", braces))
    return list(files)


class Alternative(NamedTuple):
    """A competing tool. `write_input` writes its input into a new directory."""

    name: str
    write_input: Callable[[Objects, Path], None]
    command_template: str
    max_regions: float = math.inf
    """The largest fleet that the tool finishes within the default time limit."""

    def command(self, directory: Path) -> list[str]:
        return build_argv(
            self.command_template,
            tools=BINARIES,
            node=node_executable(),
            folder=directory,
            schemas=directory / "schemas" / SCHEMA_LOCATION,
        )


ALTERNATIVES: Final = (
    Alternative(HELM_PER_OBJECT, _write_chart_per_object, _HELM),
    Alternative(HELM_PER_CLUSTER, _write_chart_per_cluster, _HELM),
    Alternative(
        "kubectl kustomize, one list",
        lambda objects, directory: _write_kustomization(all_objects(objects), directory),
        "{tools}/kubectl kustomize {folder}",
        max_regions=3,
    ),
    # Kustomize is slow with one long list, and users can split it.
    Alternative(
        "kubectl kustomize, a list per region",
        _write_kustomization_per_cluster,
        'for list in {folder}/*; do\necho ---; {tools}/kubectl kustomize "$list"; done',
        max_regions=12,
    ),
    Alternative(
        "cdk8s in TypeScript",
        _write_cdk8s_app,
        "{node} {folder}/main.ts {folder}/objects.json {folder}/dist",
    ),
)

VALIDATING_ALTERNATIVE: Final = Alternative(
    HELM_VALIDATED,
    _write_chart_and_schemas,
    f"{_HELM}/chart | {{tools}}/kubeconform -strict -summary -schema-location {{schemas}}",
)
"""Like `novacron synth`, it generates and validates. It prints a summary instead of the objects."""


def install_cdk8s() -> None:
    """Install the pinned npm packages, unless they were already installed from the current lock file.

    Raises:
        CalledProcessError: npm failed.
    """
    MODULES.mkdir(parents=True, exist_ok=True)
    stamp, lock = MODULES / ".installed", (_APP / "package-lock.json").read_text()
    if not stamp.is_file() or stamp.read_text() != lock:
        for name in ("package.json", "package-lock.json"):
            shutil.copy(_APP / name, MODULES)
        options = ("ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
        subprocess.run([*npm_command(), *options], cwd=MODULES, check=True, stdout=subprocess.DEVNULL)
        stamp.write_text(lock)
