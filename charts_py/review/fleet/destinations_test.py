"""Compare the predictions for random fleets and edits with the results of a small Argo CD simulation."""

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
from charts_py.generated_files.argocd_files import is_argocd_file, parse_deployed
from charts_py.generated_files.destination_files import read_destinations, with_moved_files
from charts_py.generated_files.destinations import Destinations, Revision, parse_fleet_clusters
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.resources.argocd.argocd import files as argocd_files
from charts_py.resources.argocd.argocd import jsonnet_programs
from charts_py.review.fleet.files import review_files
from charts_py.review.model import Effect

KINDS = {"core": ("Namespace", "ConfigMap", "Secret", "ClusterRole"), "dwcp": ("ConfigMap", "Service")}
GROUPS = {"ClusterRole": "rbac.authorization.k8s.io"}
NAMES = ("one", "two", "three")


@dataclass
class RandomRegion:
    """A region with its cluster and its objects. Each object has a value that edits can change."""

    name: str
    cluster: str
    objects: dict[tuple[str, str, str], int] = field(default_factory=dict)
    """The value of each object, by layer, kind and name."""


Fleet = dict[str, list[RandomRegion]]
"""The regions of each environment."""


def manifest(layer: str, kind: str, name: str, value: int) -> Manifest:
    group = GROUPS.get(kind)
    namespace = {} if kind in ("Namespace", "ClusterRole") else {"namespace": "novacron"}
    return {
        "apiVersion": f"{group}/v1" if group else "v1",
        "kind": kind,
        "metadata": {"name": f"{layer}-{name}", **namespace, "labels": {"value": str(value)}},
    }


def region_objects(region: RandomRegion) -> Iterator[tuple[str, str, Manifest]]:
    """Yield the layer, file name and manifest of each object."""
    for (layer, kind, name), value in region.objects.items():
        yield layer, f"{kind}_{name}.yaml", manifest(layer, kind, name, value)


def random_region(rng: random.Random, name: str, cluster: str) -> RandomRegion:
    region = RandomRegion(name, cluster, {("core", "ConfigMap", "always"): 0})
    for layer, kinds in KINDS.items():
        for kind in kinds:
            for object_name in NAMES:
                if rng.random() < 0.4:
                    region.objects[layer, kind, object_name] = rng.randrange(3)
    if any(layer == "dwcp" for layer, *_ in region.objects):
        region.objects["dwcp", "ConfigMap", "always"] = 0
    return region


def random_fleet(rng: random.Random) -> Fleet:
    return {
        environment: [
            random_region(rng, name, rng.choice((name, f"at-{name}")) + environment)
            for name in "abcd"[: rng.randint(1, 4)]
        ]
        for environment in ("x", "y")[: rng.randint(1, 2)]
    }


def rename(rng: random.Random, regions: list[RandomRegion]) -> None:
    rng.choice(regions).name = f"new-{rng.randrange(99)}"


def move(rng: random.Random, regions: list[RandomRegion]) -> None:
    rng.choice(regions).cluster = f"far-{rng.randrange(10**9)}"


def swap_clusters(rng: random.Random, regions: list[RandomRegion]) -> None:
    one, other = (rng.choice(regions) for _ in range(2))
    one.cluster, other.cluster = other.cluster, one.cluster


def swap_names(rng: random.Random, regions: list[RandomRegion]) -> None:
    one, other = (rng.choice(regions) for _ in range(2))
    one.name, other.name = other.name, one.name


def add(rng: random.Random, regions: list[RandomRegion]) -> None:
    name = f"more-{rng.randrange(10**9)}"
    regions.insert(rng.randint(0, len(regions)), random_region(rng, name, name))


def remove(rng: random.Random, regions: list[RandomRegion]) -> None:
    if len(regions) > 1:
        regions.remove(rng.choice(regions))


def take_over_cluster(rng: random.Random, regions: list[RandomRegion]) -> None:
    """Remove a region and give its cluster to another one."""
    if len(regions) > 1:
        removed, other = rng.sample(regions, 2)
        regions.remove(removed)
        other.cluster = removed.cluster


def change_objects(rng: random.Random, regions: list[RandomRegion]) -> None:
    region = rng.choice(regions)
    fresh = random_region(rng, "", "").objects
    region.objects = {
        key: region.objects[key] for key in region.objects if key in fresh or rng.random() < 0.7
    }
    region.objects |= {key: value for key, value in fresh.items() if rng.random() < 0.3}
    region.objects["core", "ConfigMap", "always"] = rng.randrange(2)
    if any(layer == "dwcp" for layer, *_ in region.objects):
        region.objects["dwcp", "ConfigMap", "always"] = 0


def drop_layer(rng: random.Random, regions: list[RandomRegion]) -> None:
    region = rng.choice(regions)
    region.objects = {key: value for key, value in region.objects.items() if key[0] != "dwcp"}


EDITS = (rename, move, swap_clusters, swap_names, add, remove, take_over_cluster, change_objects, drop_layer)


@dataclass(frozen=True)
class GeneratedTree:
    """The generated files, and the Argo CD objects among them."""

    files: dict[str, bytes]
    argocd: dict[str, list[Manifest]]


def generate(fleet: Fleet, *, in_order: bool, previous: GeneratedTree | None = None) -> GeneratedTree:
    argocd = ArgoCd(mode="hub", repo_url="https://git.example/x.git", region_by_region=in_order)
    environments, layer_objects, files = [], {}, {}
    for name, random_regions in fleet.items():
        regions = tuple(
            Region(environment=name, name=each.name, cluster=each.cluster, version="3.0.0", position=position)
            for position, each in enumerate(random_regions)
        )
        environments.append(Environment(name=name, version="3.0.0", argocd=argocd, regions=regions))
        for region in random_regions:
            for layer, file, content in region_objects(region):
                layer_objects.setdefault((name, region.name, layer), []).append(ObjectId.of(content))
                path = f"generated/{name}/{region.name}/{layer}/component/{file}"
                files[path] = json.dumps(content).encode()
    committed = (
        {path: text for path, text in previous.files.items() if is_argocd_file(path)} if previous else {}
    )
    argocd_objects = argocd_files(environments, layer_objects, parse_deployed(committed))
    texts = jsonnet_programs(argocd_objects)
    for path, manifests in argocd_objects.items():
        files[f"argocd/{path}"] = (texts.get(path) or "\n---\n".join(map(json.dumps, manifests))).encode()
    return GeneratedTree(files, {path: list(manifests) for path, manifests in argocd_objects.items()})


LiveObjects = dict[tuple[str, ObjectId], tuple[str, bytes]]
"""The objects in all clusters, each with the Application that tracks it and its content."""


def applications(tree: GeneratedTree) -> dict[str, Manifest]:
    """Return the spec of every region's Application, whether an ApplicationSet or a rollout generates it."""
    specs = {}
    for manifests in tree.argocd.values():
        for resource in manifests:
            if resource["kind"] == "Application" and "region" in str(resource["metadata"]["labels"]):
                specs[resource["metadata"]["name"]] = resource["spec"]
            if resource["kind"] != "ApplicationSet":
                continue
            for element in resource["spec"]["generators"][0]["list"]["elements"]:
                text = json.dumps(resource["spec"]["template"])
                for key, value in element.items():
                    text = text.replace(f"{{{{.{key}}}}}", value)
                application = json.loads(text)
                if "region" in element:
                    assert resource["spec"]["syncPolicy"] == {"preserveResourcesOnDeletion": True}
                    specs[application["metadata"]["name"]] = application["spec"]
    return specs


def sync(live: LiveObjects, tree: GeneratedTree, rng: random.Random) -> LiveObjects:
    """Return the objects in each cluster after every Application has synced.

    An Application applies the manifests in its directory and tracks them. It prunes the other objects that it
    tracks in its current destination cluster, as far as its AppProject lets it see them. An Application that
    is deleted without a finalizer leaves all of its objects behind.
    """
    live = dict(live)
    specs = applications(tree)
    projects = {
        each["metadata"]["name"]: each["spec"]
        for manifests in tree.argocd.values()
        for each in manifests
        if each["kind"] == "AppProject"
    }
    for name in sorted(specs, key=lambda _: rng.random()):
        spec = specs[name]
        assert "finalizers" not in spec and spec["syncPolicy"]["automated"]["prune"]
        cluster, directory = spec["destination"]["name"], f"{spec['source']['path']}/"
        desired = {
            (cluster, ObjectId.of(json.loads(text))): (name, text)
            for path, text in tree.files.items()
            if path.startswith(directory)
        }
        for key, (owner, _) in list(live.items()):
            is_obsolete = owner == name and key[0] == cluster and key not in desired
            if is_obsolete and is_permitted(projects[spec["project"]], *key):
                del live[key]
        live |= desired
    return live


def is_permitted(project: Manifest, cluster: str, identity: ObjectId) -> bool:
    """Simulate Argo CD's `IsLiveResourcePermitted` for the fields that NovaCron's AppProjects use."""
    if identity.namespace:
        kinds = [(each["group"], each["kind"]) for each in project.get("namespaceResourceWhitelist", ())]
        destinations = [(each["name"], each["namespace"]) for each in project["destinations"]]
        return (identity.group, identity.kind) in kinds and (cluster, identity.namespace) in destinations
    return any(
        (each["group"], each["kind"]) == (identity.group, identity.kind)
        and fnmatchcase(identity.name, each["name"])
        for each in project.get("clusterResourceWhitelist", ())
    )


def observed_effects(
    before: LiveObjects, after: LiveObjects, tree: GeneratedTree
) -> dict[tuple[str, ObjectId], str]:
    effects = {}
    synced = {
        (spec["destination"]["name"], ObjectId.of(json.loads(text)))
        for spec in applications(tree).values()
        for path, text in tree.files.items()
        if path.startswith(f"{spec['source']['path']}/")
    }
    for key in before.keys() | after.keys():
        if key not in before:
            effects[key] = "created"
        elif key not in after:
            effects[key] = "pruned"
        elif key not in synced:
            effects[key] = "left"
        elif before[key][1] != after[key][1]:
            effects[key] = "changed"
    return effects


EFFECT_LABELS = {
    Effect.CREATED: "created",
    Effect.PRUNED: "pruned",
    Effect.LEFT: "left",
    Effect.PATCHED: "changed",
    Effect.RESTARTED: "changed",
    Effect.REFUSED: "changed",
}


def predicted_effects(
    before: GeneratedTree, after: GeneratedTree, root: Path
) -> dict[tuple[str, ObjectId], str]:
    for path, content in after.files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_bytes(content)
    files = [
        ChangedFile(path=path, old=before.files.get(path), new=after.files.get(path))
        for path in sorted(before.files.keys() | after.files.keys())
        if before.files.get(path) != after.files.get(path)
    ]
    destinations = read_destinations(root, files, lambda _: None, lambda _: None)
    verdicts = review_files(
        with_moved_files(root, files, destinations), WorkingTree(Path("/nonexistent")), destinations
    )
    return {
        (cluster, verdict.object): EFFECT_LABELS[verdict.effect]
        for verdict in verdicts
        for cluster in verdict.argocd_clusters
        if cluster
    }


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(80))
def test_predicted_effects_match_simulated_argo_cd_sync(seed: int, tmp_path: Path) -> None:
    rng = random.Random(seed)
    fleet = random_fleet(rng)
    before = generate(fleet, in_order=rng.random() < 0.5)
    changed = {
        name: [replace(each, objects=dict(each.objects)) for each in regions]
        for name, regions in fleet.items()
    }
    edits = [rng.choice(EDITS) for _ in range(rng.randint(1, 3))]
    for edit in edits:
        edit(rng, rng.choice(list(changed.values())))
    # Without the previous files, the AppProjects narrow, as they did in version 3.1.0.
    after = generate(changed, in_order=rng.random() < 0.5, previous=before if seed % 4 else None)
    live_before = sync({}, before, rng)
    live_after = sync(live_before, after, rng)
    assert predicted_effects(before, after, tmp_path) == observed_effects(live_before, live_after, after), [
        each.__name__ for each in edits
    ]


def root_application_file(region: str) -> ChangedFile:
    """Return the root Application that an administrator applies to a region's own Argo CD."""
    text = (
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: novacron-core, "
        f"namespace: argocd}}\nspec: {{source: {{path: argocd/lab/{region}/core}}}}\n"
    )
    return ChangedFile(path=f"argocd/lab/{region}/novacron-core.yaml", old=None, new=text.encode())


def test_optional_file_needs_kubectl_instead_of_connect() -> None:
    file = replace(root_application_file("new"), path="argocd/install/optional/alert.yaml")
    destinations = Destinations(before=Revision(), after=Revision())
    (created,) = review_files([file], WorkingTree(Path("/nonexistent")), destinations)
    assert created.detail == "after you apply it with kubectl"


def test_manually_applied_object_stays_until_it_is_reapplied_or_deleted() -> None:
    old, new = (
        replace(root_application_file("old"), old=root_application_file("old").new, new=None),
        root_application_file("new"),
    )
    clusters = Revision(fleet_clusters={"lab/old": "c", "lab/new": "c"})
    destinations = Destinations(before=clusters, after=clusters)
    (changed,) = review_files([old, new], WorkingTree(Path("/nonexistent")), destinations)
    assert (changed.effect, changed.detail) == (Effect.PATCHED, "after you run `novacron connect`")
    (removed,) = review_files([old], WorkingTree(Path("/nonexistent")), destinations)
    assert removed.effect is Effect.LEFT


@pytest.mark.parametrize(
    ("fleet", "clusters"),
    [
        ({"argocd": "hub", "regions": [{"name": "a"}]}, {"lab/a": "a"}),
        ({"regions": 5}, {}),
        ({"regions": [{"name": "a", "cluster": ["x"]}]}, {"lab/a": "['x']"}),
    ],
)
def test_values_of_the_wrong_type_in_a_fleet_file_do_not_stop_the_review(fleet, clusters) -> None:
    assert parse_fleet_clusters("lab", {}, fleet) == ({}, clusters)


def test_per_cluster_argo_cd_keeps_its_cluster_when_the_cluster_setting_changes() -> None:
    sides = [
        {"argocd": {"mode": "per-cluster"}, "regions": [{"name": "a", "cluster": name}]} for name in "xy"
    ]
    assert parse_fleet_clusters("lab", *sides) == ({"lab/a": "x"}, {"lab/a": "x"})
    sides[0]["argocd"] = sides[1]["argocd"] = None
    assert parse_fleet_clusters("lab", *sides) == ({"lab/a": "x"}, {"lab/a": "y"})
