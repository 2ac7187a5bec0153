"""The published trees, with every system that production has, judged by a real API server.

Here nothing runs: only what the API server refuses is looked for, by the schemas and CEL rules of the real
definitions or by its own validation. Definitions that can't be had as Go modules come from a folder; without
one (`--crds`), their objects are named as not tried.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from charts_py.contract import names
from tests.e2e import apply
from tests.e2e.crds import available_groups
from tests.e2e.region_scenario import Suite
from tests.e2e.region_tree import ManifestFile, RegionTree, read_regions
from tests.harness.report import Report
from tests.harness.toolchain import CHECKOUT


def run_all_manifests(suite: Suite, report: Report) -> None:
    """A cluster takes each region's tree, and another one is Karmada's API server."""
    trees = read_regions(CHECKOUT / "generated")
    clusters = _distinct_regions(
        [replace(tree, files=_select_files(tree, federated=False)) for tree in trees]
    )
    clusters["karmada"] = [file for tree in trees for file in _select_files(tree, federated=True)]
    skipped_groups: set[str] = set()
    for name, files in clusters.items():
        tree = RegionTree(environment="everything", region=name, files=files)
        with suite.supervisor.scope():
            report.step(
                f"everything: the API server of {name} admits {len(files)} objects",
                lambda tree=tree: skipped_groups.update(_apply_available(suite, tree)),
            )
    reason = "its CRDs are not available; specify a directory that has them with --crds"
    report.skip({f"everything: objects of {group}": reason for group in sorted(skipped_groups)})


def _distinct_regions(trees: list[RegionTree]) -> dict[str, Sequence[ManifestFile]]:
    """Those that have an object which no larger one has, by name: each cluster takes a minute."""
    covered: set[tuple[str, str]] = set()
    files_by_region = {}
    for tree in sorted(trees, key=lambda tree: -len(tree.files)):
        region_names = re.compile(f"{tree.region}|{tree.environment}")
        identities = {
            (file.kind, region_names.sub("", file.object["metadata"]["name"])) for file in tree.files
        }
        if identities - covered:
            files_by_region[tree.name] = tree.files
            covered |= identities
    return files_by_region


def _select_files(tree: RegionTree, *, federated: bool) -> list[ManifestFile]:
    """What Karmada gets, or what the region's own cluster gets."""
    return [file for file in tree.files if (names.FEDERATION in file.path.parts) is federated]


def _apply_available(suite: Suite, tree: RegionTree) -> set[str]:
    """Apply what can be judged; the groups of the rest."""
    cluster = suite.start_cluster(tree.name, controllers=False)
    groups = apply.third_party_groups([tree], cluster.kubectl)
    available = available_groups(groups, mirror=suite.mirror)
    third_party_crds = suite.load_crds(available)
    unavailable = groups - available
    testable = replace(tree, files=[file for file in tree.files if file.group not in unavailable])
    own_crds = [file.object for file in testable.of_kind("CustomResourceDefinition")]
    apply.apply_crds(cluster.kubectl, [*third_party_crds.in_groups(available), *own_crds])
    apply.create_addon_namespaces(cluster.kubectl, testable)
    apply.apply_tree(cluster.kubectl, testable)
    return unavailable
