"""What is foretold of random fleets and edits, beside a small Argo CD that delivers them."""

import json
import random
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.argocd import files as argocd_files
from charts_py.resources.argocd.argocd import programs
from charts_py.review.destination_files import read_landing, with_moved
from charts_py.review.destinations import Landing, Side, named_clusters
from charts_py.review.git_tree import ChangedFile, WorkingTree
from charts_py.review.model import Effect
from charts_py.review.review import verdicts

KINDS = {"core": ("Namespace", "ConfigMap", "Secret", "ClusterRole"), "dwcp": ("ConfigMap", "Service")}
GROUPS = {"ClusterRole": "rbac.authorization.k8s.io"}
NAMES = ("one", "two", "three")


@dataclass
class Drawn:
    """A region: where it is, and what it holds, each object with a value that edits change."""

    name: str
    cluster: str
    held: dict[tuple[str, str, str], int] = field(default_factory=dict)
    """By part, kind and name."""


Fleet = dict[str, list[Drawn]]
"""The regions of each environment."""


def manifest(part: str, kind: str, name: str, value: int) -> Manifest:
    group = GROUPS.get(kind)
    namespace = {} if kind in ("Namespace", "ClusterRole") else {"namespace": "novacron"}
    return {
        "apiVersion": f"{group}/v1" if group else "v1",
        "kind": kind,
        "metadata": {"name": f"{part}-{name}", **namespace, "labels": {"value": str(value)}},
    }


def held(region: Drawn) -> Iterator[tuple[str, str, Manifest]]:
    """Part, file name and content of each object."""
    for (part, kind, name), value in region.held.items():
        yield part, f"{kind}_{name}.yaml", manifest(part, kind, name, value)


def draw_region(chance: random.Random, name: str, cluster: str) -> Drawn:
    drawn = Drawn(name, cluster, {("core", "ConfigMap", "always"): 0})
    for part, kinds in KINDS.items():
        for kind in kinds:
            for each in NAMES:
                if chance.random() < 0.4:
                    drawn.held[part, kind, each] = chance.randrange(3)
    if any(part == "dwcp" for part, *_ in drawn.held):
        drawn.held["dwcp", "ConfigMap", "always"] = 0
    return drawn


def draw_fleet(chance: random.Random) -> Fleet:
    return {
        environment: [
            draw_region(chance, name, chance.choice((name, f"at-{name}")) + environment)
            for name in "abcd"[: chance.randint(1, 4)]
        ]
        for environment in ("x", "y")[: chance.randint(1, 2)]
    }


def rename(chance: random.Random, regions: list[Drawn]) -> None:
    chance.choice(regions).name = f"new-{chance.randrange(99)}"


def move(chance: random.Random, regions: list[Drawn]) -> None:
    chance.choice(regions).cluster = f"far-{chance.randrange(10**9)}"


def swap(chance: random.Random, regions: list[Drawn]) -> None:
    one, other = (chance.choice(regions) for _ in range(2))
    one.cluster, other.cluster = other.cluster, one.cluster


def exchange_names(chance: random.Random, regions: list[Drawn]) -> None:
    one, other = (chance.choice(regions) for _ in range(2))
    one.name, other.name = other.name, one.name


def add(chance: random.Random, regions: list[Drawn]) -> None:
    name = f"more-{chance.randrange(10**9)}"
    regions.insert(chance.randint(0, len(regions)), draw_region(chance, name, name))


def remove(chance: random.Random, regions: list[Drawn]) -> None:
    if len(regions) > 1:
        regions.remove(chance.choice(regions))


def take_over(chance: random.Random, regions: list[Drawn]) -> None:
    """A region goes, and another one gets its cluster."""
    if len(regions) > 1:
        gone, other = chance.sample(regions, 2)
        regions.remove(gone)
        other.cluster = gone.cluster


def change_objects(chance: random.Random, regions: list[Drawn]) -> None:
    region = chance.choice(regions)
    fresh = draw_region(chance, "", "").held
    region.held = {key: region.held[key] for key in region.held if key in fresh or chance.random() < 0.7}
    region.held |= {key: value for key, value in fresh.items() if chance.random() < 0.3}
    region.held["core", "ConfigMap", "always"] = chance.randrange(2)
    if any(part == "dwcp" for part, *_ in region.held):
        region.held["dwcp", "ConfigMap", "always"] = 0


def drop_part(chance: random.Random, regions: list[Drawn]) -> None:
    region = chance.choice(regions)
    region.held = {key: value for key, value in region.held.items() if key[0] != "dwcp"}


EDITS = (rename, move, swap, exchange_names, add, remove, take_over, change_objects, drop_part)


@dataclass(frozen=True)
class Tree:
    """A published tree, and what Argo CD reads of it."""

    files: dict[str, bytes]
    argocd: dict[str, list[Manifest]]


def published(fleet: Fleet, *, in_order: bool) -> Tree:
    argocd = ArgoCd(mode="hub", repo_url="https://git.example/x.git", region_by_region=in_order)
    environments, holds, files = [], {}, {}
    for name, drawn in fleet.items():
        regions = tuple(
            Region(environment=name, name=each.name, cluster=each.cluster, version="3.0.0", position=place)
            for place, each in enumerate(drawn)
        )
        environments.append(Environment(name=name, version="3.0.0", argocd=argocd, regions=regions))
        for region in drawn:
            for part, file, content in held(region):
                holds.setdefault((name, region.name, part), []).append(ObjectId.of(content))
                path = f"generated/{name}/{region.name}/{part}/component/{file}"
                files[path] = json.dumps(content).encode()
    found = argocd_files(environments, holds)
    texts = programs(found)
    for path, manifests in found.items():
        files[f"argocd/{path}"] = (texts.get(path) or "\n---\n".join(map(json.dumps, manifests))).encode()
    return Tree(files, {path: list(manifests) for path, manifests in found.items()})


Live = dict[tuple[str, ObjectId], tuple[str, bytes]]
"""The objects of all clusters: who tracks each, and its content."""


def applications(tree: Tree) -> dict[str, Manifest]:
    """All Applications of regions, as an ApplicationSet makes them or a rollout holds them."""
    found = {}
    for manifests in tree.argocd.values():
        for each in manifests:
            if each["kind"] == "Application" and "region" in str(each["metadata"]["labels"]):
                found[each["metadata"]["name"]] = each["spec"]
            if each["kind"] != "ApplicationSet":
                continue
            for element in each["spec"]["generators"][0]["list"]["elements"]:
                text = json.dumps(each["spec"]["template"])
                for key, value in element.items():
                    text = text.replace(f"{{{{.{key}}}}}", value)
                made = json.loads(text)
                if "region" in element:
                    assert each["spec"]["syncPolicy"] == {"preserveResourcesOnDeletion": True}
                    found[made["metadata"]["name"]] = made["spec"]
    return found


def sync(live: Live, tree: Tree, chance: random.Random) -> Live:
    """What each cluster holds once every Application has delivered the tree.

    An Application applies what its folder holds, and marks it as its own. It prunes what carries its mark in
    the cluster that it delivers to now, as far as its project lets it see that. Deleted without a finalizer,
    it leaves everything behind.
    """
    live = dict(live)
    known = applications(tree)
    projects = {
        each["metadata"]["name"]: each["spec"]
        for manifests in tree.argocd.values()
        for each in manifests
        if each["kind"] == "AppProject"
    }
    for name in sorted(known, key=lambda _: chance.random()):
        spec = known[name]
        assert "finalizers" not in spec and spec["syncPolicy"]["automated"]["prune"]
        cluster, folder = spec["destination"]["name"], f"{spec['source']['path']}/"
        wanted = {
            (cluster, ObjectId.of(json.loads(text))): (name, text)
            for path, text in tree.files.items()
            if path.startswith(folder)
        }
        for spot, (owner, _) in list(live.items()):
            own = owner == name and spot[0] == cluster and spot not in wanted
            if own and permitted(projects[spec["project"]], *spot):
                del live[spot]
        live |= wanted
    return live


def permitted(project: Manifest, cluster: str, one: ObjectId) -> bool:
    """`IsLiveResourcePermitted` of Argo CD, for the fields that our projects have."""
    if one.namespace:
        kinds = [(each["group"], each["kind"]) for each in project["namespaceResourceWhitelist"]]
        places = [(each["name"], each["namespace"]) for each in project["destinations"]]
        return (one.group, one.kind) in kinds and (cluster, one.namespace) in places
    return any(
        (each["group"], each["kind"]) == (one.group, one.kind) and fnmatchcase(one.name, each["name"])
        for each in project.get("clusterResourceWhitelist", ())
    )


def happened(before: Live, after: Live, tree: Tree) -> dict[tuple[str, ObjectId], str]:
    found = {}
    delivered = {
        (spec["destination"]["name"], ObjectId.of(json.loads(text)))
        for spec in applications(tree).values()
        for path, text in tree.files.items()
        if path.startswith(f"{spec['source']['path']}/")
    }
    for spot in before.keys() | after.keys():
        if spot not in before:
            found[spot] = "created"
        elif spot not in after:
            found[spot] = "pruned"
        elif spot not in delivered:
            found[spot] = "left"
        elif before[spot][1] != after[spot][1]:
            found[spot] = "changed"
    return found


WORDS = {
    Effect.CREATED: "created",
    Effect.PRUNED: "pruned",
    Effect.LEFT: "left",
    Effect.PATCHED: "changed",
    Effect.RESTARTED: "changed",
    Effect.REFUSED: "changed",
}


def foretold(before: Tree, after: Tree, root: Path) -> dict[tuple[str, ObjectId], str]:
    for path, content in after.files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_bytes(content)
    files = [
        ChangedFile(path=path, old=before.files.get(path), new=after.files.get(path))
        for path in sorted(before.files.keys() | after.files.keys())
        if before.files.get(path) != after.files.get(path)
    ]
    landing = read_landing(root, files, lambda _: None, lambda _: None)
    told = verdicts(with_moved(root, files, landing), WorkingTree(Path("/nonexistent")), landing)
    return {
        (place, verdict.object): WORDS[verdict.effect]
        for verdict in told
        for place in verdict.places
        if place
    }


@pytest.mark.parametrize("seed", range(80))
def test_what_is_foretold_of_each_cluster_is_what_argo_cd_does_there(seed: int, tmp_path: Path) -> None:
    chance = random.Random(seed)
    fleet = draw_fleet(chance)
    before = published(fleet, in_order=chance.random() < 0.5)
    changed = {
        name: [replace(each, held=dict(each.held)) for each in regions] for name, regions in fleet.items()
    }
    edits = [chance.choice(EDITS) for _ in range(chance.randint(1, 3))]
    for edit in edits:
        edit(chance, chance.choice(list(changed.values())))
    after = published(changed, in_order=chance.random() < 0.5)
    there = sync({}, before, chance)
    then = sync(there, after, chance)
    assert foretold(before, after, tmp_path) == happened(there, then, after), [
        each.__name__ for each in edits
    ]


def root(region: str) -> ChangedFile:
    """What people apply to a region's own Argo CD."""
    text = (
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: novacron-core, "
        f"namespace: argocd}}\nspec: {{source: {{path: argocd/lab/{region}/core}}}}\n"
    )
    return ChangedFile(path=f"argocd/lab/{region}/novacron-core.yaml", old=None, new=text.encode())


def test_what_people_apply_stays_until_they_apply_or_delete_it() -> None:
    old, new = replace(root("old"), old=root("old").new, new=None), root("new")
    clusters = Side(named={"lab/old": "c", "lab/new": "c"})
    landing = Landing(before=clusters, after=clusters)
    (changed,) = verdicts([old, new], WorkingTree(Path("/nonexistent")), landing)
    assert (changed.effect, changed.words) == (Effect.PATCHED, "after you apply it again with kubectl")
    (gone,) = verdicts([old], WorkingTree(Path("/nonexistent")), landing)
    assert gone.effect is Effect.LEFT


def test_a_region_s_own_argo_cd_stays_in_its_cluster_whatever_the_fleet_calls_that() -> None:
    sides = [
        {"argocd": {"mode": "per-cluster"}, "regions": [{"name": "a", "cluster": name}]} for name in "xy"
    ]
    assert named_clusters("lab", *sides) == ({"lab/a": "x"}, {"lab/a": "x"})
    sides[0]["argocd"] = sides[1]["argocd"] = None
    assert named_clusters("lab", *sides) == ({"lab/a": "x"}, {"lab/a": "y"})
