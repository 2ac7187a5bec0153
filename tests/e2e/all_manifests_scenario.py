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
from tests.e2e.crds import to_be_had
from tests.e2e.region_scenario import Site
from tests.e2e.region_tree import File, RegionTree, read_regions
from tests.harness.report import Report
from tests.harness.toolchain import CHECKOUT


def run_everything(site: Site, report: Report) -> None:
    """A cluster takes each region's tree, and another one is Karmada's API server."""
    trees = read_regions(CHECKOUT / "generated")
    clusters = _with_news([replace(tree, files=_of(tree, federated=False)) for tree in trees])
    clusters["karmada"] = [file for tree in trees for file in _of(tree, federated=True)]
    untried: set[str] = set()
    for name, files in clusters.items():
        tree = RegionTree(environment="everything", region=name, files=files)
        with site.supervisor.scope():
            report.step(
                f"everything: the API server of {name} admits {len(files)} objects",
                lambda tree=tree: untried.update(_admitted(site, tree)),
            )
    reason = "its definitions are not to be had; name a folder that has them: --crds"
    report.leave_out({f"everything: objects of {group}": reason for group in sorted(untried)})


def _with_news(trees: list[RegionTree]) -> dict[str, Sequence[File]]:
    """Those that have an object which no larger one has, by name: each cluster takes a minute."""
    seen: set[tuple[str, str]] = set()
    found = {}
    for tree in sorted(trees, key=lambda tree: -len(tree.files)):
        own = re.compile(f"{tree.region}|{tree.environment}")
        held = {(file.kind, own.sub("", file.object["metadata"]["name"])) for file in tree.files}
        if held - seen:
            found[tree.name] = tree.files
            seen |= held
    return found


def _of(tree: RegionTree, *, federated: bool) -> list[File]:
    """What Karmada gets, or what the region's own cluster gets."""
    return [file for file in tree.files if (names.FEDERATION in file.path.parts) is federated]


def _admitted(site: Site, tree: RegionTree) -> set[str]:
    """Apply what can be judged; the groups of the rest."""
    cluster = site.start_cluster(tree.name, controllers=False)
    groups = apply.third_party_groups([tree], cluster.kubectl)
    known = to_be_had(groups, mirror=site.mirror)
    definitions = site.third_party(known)
    rest = groups - known
    tried = replace(tree, files=[file for file in tree.files if file.group not in rest])
    own = [file.object for file in tried.of_kind("CustomResourceDefinition")]
    apply.apply_definitions(cluster.kubectl, [*definitions.of_groups(known), *own])
    apply.make_foreign_namespaces(cluster.kubectl, tried)
    apply.apply_tree(cluster.kubectl, tried)
    return rest
