"""Generated custom resources use only the fields that the last release's CRDs declare.

Argo CD compares an object with a server-side dry run against the CRD that is in the cluster. An undeclared
field fails the comparison of the whole Application, so the new CRD in the same commit is never applied. A new
setting must therefore be `optional(...)`, which keeps it out of the object until a user sets it.
"""

import yaml

from charts_py.resources.operator import crds
from tests.released.released_names import RELEASED
from tests.repository import ROOT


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
    files = (ROOT / "generated").glob("**/NovaCron*.novacron.io_*")
    objects = [yaml.safe_load(file.read_text()) for file in files]
    assert {each["kind"] for each in objects} == {"NovaCronCluster", "NovaCronRegion"}
    for each in objects:
        declared = set(RELEASED["objects"][f"fields of {each['kind']} v1"])
        assert list(undeclared_fields(each["spec"], "spec", declared)) == []


def test_crd_declares_every_released_field_so_that_a_rollback_passes_the_dry_run():
    (crd,) = (each for each in crds.manifests() if each["spec"]["names"]["kind"] == "NovaCronRegion")
    for field in RELEASED["objects"]["fields of NovaCronRegion v1"]:
        schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        for key in field.split("."):
            properties = schema.get("items", schema)["properties"]
            assert key in properties, field
            schema = properties[key]
