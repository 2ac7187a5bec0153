"""Generated custom resources use only the fields that the last release's CRDs declare.

Argo CD compares an object with a server-side dry run against the CRD that is in the cluster. An undeclared
field fails the comparison of the whole Application, so the new CRD in the same commit is never applied. A new
setting must therefore be `optional(...)`, which keeps it out of the object until a user sets it.
"""

import json

import yaml

from tests.released.data import HERE
from tests.repository import ROOT

RELEASED = json.loads((HERE / "public/c649cb1.json").read_bytes())["objects"]
MESH_RIGHTS = ["spec.consensus.rights.namespace", "spec.consensus.rightsInMesh"]
SET_IN_FLEET_FILES = {
    "production/ap-southeast-1": MESH_RIGHTS,
    "production/eu-west-1": [*MESH_RIGHTS, "spec.store.history.minAgeHours"],
    "production/us-east-1": MESH_RIGHTS,
}
"""The newer settings that the example fleets set explicitly, by region."""


def undeclared_fields(value, path, declared):
    if isinstance(value, list):
        for item in value:
            yield from undeclared_fields(item, path, declared)
    # An object without declared fields is a free-form mapping.
    elif isinstance(value, dict) and any(each.startswith(f"{path}.") for each in declared):
        for key, item in value.items():
            field = f"{path}.{key}"
            yield from undeclared_fields(item, field, declared) if field in declared else [field]


def test_upgrade_adds_no_field_that_the_released_crds_reject():
    generated = ROOT / "generated"
    objects = {
        file: yaml.safe_load(file.read_text()) for file in generated.glob("**/NovaCron*.novacron.io_*")
    }
    assert {each["kind"] for each in objects.values()} == {"NovaCronCluster", "NovaCronRegion"}
    for file, each in objects.items():
        region = "/".join(file.relative_to(generated).parts[:2]) if each["kind"] == "NovaCronRegion" else None
        declared = set(RELEASED[f"fields of {each['kind']} v1"])
        undeclared = list(undeclared_fields(each["spec"], "spec", declared))
        assert undeclared == SET_IN_FLEET_FILES.get(region, [])
