from dataclasses import replace

import pytest

from charts_py.causes.app_sources import AppSource, source_of
from charts_py.contract.manifest import ObjectId

WEB = ObjectId(group="apps", kind="Deployment", namespace="shop", name="web")
CREATED = AppSource(object=WEB, action="created", field="", file="fleet/app/my app.py", line=3)
PATCHED = replace(CREATED, action="patched", field="spec.template", line=9)


@pytest.mark.parametrize(
    ("field", "expected"),
    [("spec.template.spec", PATCHED), ("spec", PATCHED), ("spec.templates", CREATED), ("", CREATED)],
)
def test_overlapping_patch_takes_precedence_over_creation(field, expected):
    assert source_of([CREATED, PATCHED], WEB, field) == expected


def test_patch_of_another_field_is_not_a_source():
    assert source_of([PATCHED], WEB, "spec.replicas") is None
