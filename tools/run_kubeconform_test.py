"""Checks that the built-in validator and kubeconform agree on every schema and on many mutated objects."""

import copy
import json
import random
from pathlib import Path

import pytest
import yaml

from charts_py.validation.schemas.catalog import Catalog, CoreSchemas
from charts_py.validation.schemas.check import SchemaCheck
from charts_py.validation.schemas.releases import read_lock
from charts_py.validation.schemas.structural import GroupVersionKind
from tools.run_kubeconform import find_invalid_files

ROOT = Path(__file__).parents[1]
KUBERNETES = "1.37"
CORE = [
    GroupVersionKind.parse(kind)
    for kind in CoreSchemas.load(KUBERNETES).kinds
    if not kind.endswith(("List", "Options"))
]
LOCKED = [GroupVersionKind.parse(kind) for each in read_lock(ROOT / "schemas") for kind in each.kinds]

MUTATION_VALUES = (
    *(None, True, 0, -1, 1, 1.5, 80, 65536, 2**40, "", "x", "80", "1", "-1", "10%", "1Gi", "1GiB", "true"),
    *("5s", "5 days", "Always", "a b", "A=B", "a.b/c", "x" * 70, "2026-01-01T00:00:00Z", "2026-01-01"),
    *([], ["x"], ["x", "x"], [1], {}, {"x": "y"}, {"name": "x"}),
)
"""Values that users commonly put in the wrong field."""


def generated_objects():
    """Return the distinct objects in the committed manifests, with CRDs first."""
    texts = dict.fromkeys(
        file.read_text().partition("\n")[2]
        for directory in ("generated", "argocd")
        for file in sorted((ROOT / directory).rglob("*.yaml"))
    )
    objects = [each for text in texts for each in yaml.load_all(text, yaml.CSafeLoader)]
    return sorted(objects, key=lambda each: each["kind"] != "CustomResourceDefinition")


def mutate(manifest, rng):
    """Return a copy of the object with one field changed, removed, added or duplicated."""
    mutated = copy.deepcopy(manifest)
    node = mutated
    while True:
        keys = list(node) if isinstance(node, dict) else range(len(node))
        keys = [key for key in keys if node is not mutated or key not in ("apiVersion", "kind")]
        if not keys:
            break
        parent, key = node, rng.choice(keys)
        if not isinstance(node[key], dict | list) or rng.random() < 0.15:
            break
        node = node[key]
    roll = rng.random()
    if roll < 0.7 and keys:
        parent[key] = rng.choice(MUTATION_VALUES)
    elif roll < 0.8 and keys:
        del parent[key]
    elif isinstance(node, dict):
        node[rng.choice(("zzUnknown", "name", "value"))] = rng.choice(MUTATION_VALUES)
    else:
        node.append(copy.deepcopy(rng.choice(node or MUTATION_VALUES)))
    return mutated


def random_value(schema, root, rng, depth=0):
    """Return a value that mostly matches `schema`, to cover shapes that the generated manifests lack."""
    while "$ref" in schema:
        schema = root["definitions"][schema["$ref"].removeprefix("#/definitions/")]
    if schema.get("enum"):
        return rng.choice(schema["enum"])
    kinds = schema.get("type", "object" if "properties" in schema else "string")
    kind = kinds if isinstance(kinds, str) else rng.choice(kinds)
    if kind == "object":
        fields = schema.get("properties", {})
        selected = {name for name in fields if rng.random() < 0.5 / (depth + 1)} if depth < 5 else set()
        selected |= set(schema.get("required", ())) & fields.keys()
        return {name: random_value(fields[name], root, rng, depth + 1) for name in sorted(selected)}
    if kind == "array":
        return [random_value(schema.get("items", {}), root, rng, depth + 1) for _ in range(rng.randint(0, 2))]
    return {"string": "x", "integer": 1, "number": 1.5, "boolean": True, "null": None}[kind]


def run_both_validators(tmp_path, manifests):
    """Return the errors of the built-in validator and of kubeconform, by object index."""
    (tmp_path / "objects").mkdir()
    for number, manifest in enumerate(manifests):
        manifest["metadata"] = {**(manifest.get("metadata") or {}), "name": f"n{number}"}
        (tmp_path / "objects" / f"{number}.yaml").write_text(json.dumps(manifest))
    theirs = {
        int(Path(file).stem): message
        for file, message in find_invalid_files([tmp_path / "objects"], manifests, KUBERNETES).items()
    }
    ours = {}
    for finding in SchemaCheck(ROOT / "schemas").run("a/b", KUBERNETES, manifests):
        # A CRD that yields no schema is rejected before any validator runs, so it is not compared.
        if "(schema of" in finding.message:
            ours.setdefault(int(finding.object.name[1:]), []).append(f"{finding.field}: {finding.message}")
    return ours, theirs


@pytest.mark.parametrize("count", [500, pytest.param(10_000, marks=pytest.mark.long(seconds=30))])
@pytest.mark.validator
def test_built_in_validator_and_kubeconform_reject_the_same_objects(tmp_path, count):
    rng = random.Random(count)
    objects, catalog = generated_objects(), Catalog(KUBERNETES, ROOT / "schemas")
    crds = [each for each in objects if each["kind"] == "CustomResourceDefinition"]
    manifests = [*crds, *(mutate(rng.choice(objects), rng) for _ in range(count))]
    for gvk in [*CORE, *LOCKED] * (1 + count // 10_000):
        schema = catalog.schema(gvk, {})
        identity = {"apiVersion": gvk.api_version, "kind": gvk.kind}
        manifests.append({**random_value(schema, schema, rng), **identity})
    manifests = [each for each in manifests if isinstance(each.get("metadata") or {}, dict)]

    ours, theirs = run_both_validators(tmp_path, manifests)

    assert len(theirs) > count // 3
    differing = {number: (ours.get(number), theirs.get(number)) for number in ours.keys() ^ theirs.keys()}
    assert not differing, json.dumps(differing, indent=1)[:6000]
