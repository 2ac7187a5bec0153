"""Prepare NovaCron's side of the benchmark: fleet files of any size, and the cases that a user encounters."""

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
    """Write `fleet/production.yaml` to `target`, either unchanged or scaled to `regions` regions.

    Scaling repeats the original regions. Each repetition gets unique names, hosts and buckets.
    """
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
    # The secrets stay in the AWS region that the original name refers to.
    return {"secrets": {"aws": {"region": region["name"]}}, **json.loads(text)}


def make_checkout(root: Path) -> None:
    """Create a directory with everything that `novacron synth` needs except the fleet file."""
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
"""The unmeasured preparation for each case. Each case starts from the output of the previous one."""

APP_CASES: Final[Mapping[str, Callable[[Path], object]]] = {
    "novacron synth with a user's app, empty checkout": _remove_output,
    "novacron synth with a user's app, nothing changed": lambda _: None,
}
"""The same for a checkout with the example app. New output of an app is built twice."""
