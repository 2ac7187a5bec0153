"""The other tools: the input that each of them reads, and how it is called."""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from bench.measure import words
from charts_py.charts.node import node_executable, npm_command
from charts_py.contract import names
from tests.harness.toolchain import BINARIES, CHECKOUT

Objects = dict[str, list[dict[str, Any]]]
"""By cluster: `<environment>-<region>`, `<environment>-federation` or `argocd`."""

HELM_BRACES: Final = '{{ "{{" }}'
MODULES: Final = CHECKOUT / ".novacron" / "bench" / "cdk8s-ts"
_APP: Final = Path(__file__).with_name("cdk8s-ts")


def read_tree(root: Path) -> Objects:
    """Every object under `generated/` and `argocd/` of `root`. Clusters hold objects of the same name, which
    kustomize refuses in one list: each gets its cluster's name appended."""
    found: Objects = {}
    for file in sorted(root.glob("generated/*/*/**/*.yaml")):
        environment, region, part = file.relative_to(root / "generated").parts[:3]
        cluster = f"{environment}-{part if part == names.FEDERATION else region}"
        found.setdefault(cluster, []).extend(parse(file.read_text()))
    for cluster, objects in found.items():
        for each in objects:
            each["metadata"]["name"] += f"-{cluster}"
    found["argocd"] = [
        each for file in sorted(root.glob("argocd/**/*.yaml")) for each in parse(file.read_text())
    ]
    return found


def parse(text: str) -> list[dict[str, Any]]:
    return [each for each in yaml.load_all(text, yaml.CSafeLoader) if each and "kind" in each]


def everything(objects: Objects) -> list[dict[str, Any]]:
    return [each for of_cluster in objects.values() for each in of_cluster]


def _chart(objects: Objects, folder: Path) -> None:
    _write(everything(objects), folder / "templates", HELM_BRACES)
    (folder / "Chart.yaml").write_text("apiVersion: v2\nname: bench\nversion: 1.0.0\n")


def _list(objects: Sequence[dict[str, Any]], folder: Path) -> None:
    listed = [f"objects/{name}" for name in _write(objects, folder / "objects")]
    head = {"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization"}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump({**head, "resources": listed}))


def _lists(objects: Objects, folder: Path) -> None:
    for cluster, of_cluster in objects.items():
        _list(of_cluster, folder / cluster)


def _app(objects: Objects, folder: Path) -> None:
    """Each object an `ApiObject` of one app."""
    shutil.copytree(_APP, folder)
    (folder / "node_modules").symlink_to(MODULES / "node_modules")
    (folder / "objects.json").write_text(json.dumps(objects))


def _write(objects: Sequence[dict[str, Any]], folder: Path, braces: str = "{{") -> list[str]:
    """A file for each; their names. `braces`: what a template doesn't take for its own, as alerts and
    ApplicationSets have braces of their own."""
    folder.mkdir(parents=True)
    files = {f"{number:05}.yaml": each for number, each in enumerate(objects)}
    for name, each in files.items():
        text: str = yaml.dump(each, Dumper=yaml.CSafeDumper, sort_keys=False)
        (folder / name).write_text(text.replace("{{", braces))
    return list(files)


class Rival(NamedTuple):
    """`put` writes its input into a new folder."""

    name: str
    checks: str
    put: Callable[[Objects, Path], None]
    called: str

    def command(self, folder: Path) -> list[str]:
        return words(self.called, tools=BINARIES, node=node_executable(), folder=folder)


RIVALS: Final = (
    Rival("helm template", "nothing", _chart, "{tools}/helm template bench {folder}"),
    Rival(
        "kubectl kustomize, one list",
        "identities that occur twice",
        lambda objects, folder: _list(everything(objects), folder),
        "{tools}/kubectl kustomize {folder}",
    ),
    # What takes long in one list need not be in one.
    Rival(
        "kubectl kustomize, a list per region",
        "identities that occur twice in a region",
        _lists,
        'for list in {folder}/*; do\necho ---; {tools}/kubectl kustomize "$list"; done',
    ),
    Rival(
        "cdk8s in TypeScript",
        "its constructs",
        _app,
        "{node} {folder}/main.ts {folder}/objects.json {folder}/dist",
    ),
)


def install_cdk8s() -> None:
    """The pinned packages, when the lock isn't what they were installed from. Raises CalledProcessError when
    npm can't."""
    MODULES.mkdir(parents=True, exist_ok=True)
    mark, lock = MODULES / ".installed", (_APP / "package-lock.json").read_text()
    if not mark.is_file() or mark.read_text() != lock:
        for name in ("package.json", "package-lock.json"):
            shutil.copy(_APP / name, MODULES)
        options = ("ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
        subprocess.run([*npm_command(), *options], cwd=MODULES, check=True, stdout=subprocess.DEVNULL)
        mark.write_text(lock)
