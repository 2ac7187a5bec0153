"""Our own runs: fleet files of any size, and the three cases that a user meets."""

from __future__ import annotations

import itertools
import json
import shutil
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final

import yaml

from tests.harness.toolchain import CHECKOUT


def write_fleet(regions: int | None, target: Path) -> None:
    """`fleet/production.yaml` as it is, or with as many `regions`, which repeat its own in turn. Each
    repetition has names, hosts and buckets of its own."""
    text = (CHECKOUT / "fleet" / "production.yaml").read_text()
    if regions is not None:
        fleet = yaml.safe_load(text)
        originals = fleet["regions"]
        repeated = zip(range(regions), itertools.cycle(originals))
        fleet["regions"] = [
            _renamed(region, originals, number // len(originals)) for number, region in repeated
        ]
        names = {region["name"] for region in fleet["regions"]}
        for region in fleet["regions"]:
            # The last repetition may lack the region that copies of machines go to.
            region["vms"] = [each for each in region.get("vms", ()) if each["to"] in names]
        text = yaml.safe_dump(fleet, sort_keys=False)
    target.write_text(text)


def change_one_field(fleet: Path) -> None:
    """Another minimum of API replicas in the first region: one value of one region."""
    data = yaml.safe_load(fleet.read_text())
    api = data["regions"][0]["api"]
    api["minReplicas"] = api["minReplicas"] + 1 if api["minReplicas"] < 50 else 20
    fleet.write_text(yaml.safe_dump(data, sort_keys=False))


def _renamed(region: dict[str, Any], regions: list[dict[str, Any]], number: int) -> dict[str, Any]:
    """`region` with the number in every name that one of `regions` has, so that none is used twice."""
    text = json.dumps(region)
    for other in regions:
        text = text.replace(other["name"], f"{other['name']}-{number}")
    # Secrets lie in the region of AWS that gave the name.
    return {"secrets": {"aws": {"region": region["name"]}}, **json.loads(text)}


def make_checkout(root: Path) -> None:
    """A folder with everything that `novacron synth` needs beside the fleet file."""
    (root / "fleet").mkdir(parents=True)
    shutil.copytree(CHECKOUT / "schemas", root / "schemas")


def add_app(root: Path) -> None:
    """Add the example app: a patch, a cdk8s-plus workload, `allow_from` and a local Helm chart."""
    example = CHECKOUT / "examples/fleet_app/fleet/app"
    shutil.copytree(example, root / "fleet/app", ignore=shutil.ignore_patterns("__pycache__"))


def command(root: Path) -> list[str]:
    return [sys.executable, "-m", "charts_py.cli", "synth", "--root", str(root)]


def _remove_output(root: Path) -> None:
    for directory in (root / "generated", root / "argocd"):
        shutil.rmtree(directory, ignore_errors=True)


CASES: Final[Mapping[str, Callable[[Path], object]]] = {
    "novacron synth, empty checkout": _remove_output,
    "novacron synth, nothing changed": lambda _: None,
    "novacron synth, one field of one region changed": lambda root: change_one_field(
        root / "fleet/production.yaml"
    ),
}
"""What is done before each run and isn't measured. Each finds the tree that the one before it left."""

APP_CASES: Final[Mapping[str, Callable[[Path], object]]] = {
    "novacron synth with a user's app, empty checkout": _remove_output,
    "novacron synth with a user's app, nothing changed": lambda _: None,
}
"""The same for a checkout with the example app. New output of an app is built twice."""
