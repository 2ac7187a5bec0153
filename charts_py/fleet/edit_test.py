from itertools import permutations
from pathlib import Path

import pytest

from charts_py.fleet.edit import remove_value, set_values
from charts_py.fleet.problem import FleetError
from charts_py.fleet.yaml_reader import read_yaml

FLEET = Path(__file__).parents[2] / "fleet"
DIGEST = ("images", "api", "digest")


def edited(text, values):
    return set_values(text.encode(), "x.yaml", values).decode()


def test_edit_changes_only_the_value():
    text = "# ours\nenvironment:  x   # name\nversion:   3.0.0   # tested\nregions: [{name: a}]\n"
    assert edited(text, {("version",): "3.1.0"}) == text.replace("3.0.0", "3.1.0")


@pytest.mark.parametrize("quote", ["'", '"'])
def test_edit_preserves_quotes(quote):
    text = f"version: {quote}3.0.0{quote} # tested\n"
    assert edited(text, {("version",): "3.10.0"}) == f"version: {quote}3.10.0{quote} # tested\n"


def test_edit_preserves_line_endings_and_byte_order_mark():
    text = "\ufeffenvironment: x\r\nversion: 3.0.0\r\nregions: []\r\n"
    changed = edited(text, {("version",): "3.1.0", DIGEST: "sha256:a"})
    assert changed == (
        "\ufeffenvironment: x\r\nversion: 3.1.0\r\n"
        "images:\r\n  api:\r\n    digest: sha256:a\r\nregions: []\r\n"
    )


def test_edit_preserves_utf_16_encoding():
    text = "\ufeffversion: 3.0.0\r\nregions: []\r\n"
    changed = set_values(text.encode("utf-16-le"), "x.yaml", {("version",): "3.1.0"})
    assert changed.decode("utf-16-le") == text.replace("3.0.0", "3.1.0")


def test_missing_mapping_is_inserted_below_version():
    values = {DIGEST: "sha256:a", ("images", "registry"): "r"}
    changed = edited("version: 3.0.0 # tested\nregions: []\n", values)
    assert changed == (
        "version: 3.0.0 # tested\nimages:\n  api:\n    digest: sha256:a\n  registry: r\nregions: []\n"
    )


def test_insertion_keeps_comment_above_its_key():
    text = "version: 3.0.0\nimages: # where from\n    # our mirror\n    registry: r\n"
    assert edited(text, {DIGEST: "sha256:a"}) == (
        "version: 3.0.0\nimages: # where from\n    api:\n      digest: sha256:a\n"
        "    # our mirror\n    registry: r\n"
    )


def test_insertion_keeps_flow_style_mapping():
    text = "version: 3.0.0\nimages: {api: {tag: 3.0.0}, operator: {}}\n"
    changed = edited(text, {DIGEST: "sha256:a", ("images", "operator", "digest"): "sha256:b"})
    assert changed == (
        "version: 3.0.0\nimages: {api: {digest: sha256:a, tag: 3.0.0}, operator: {digest: sha256:b}}\n"
    )


def test_edit_handles_single_line_without_trailing_newline():
    assert edited("{version: 3.0.0}", {DIGEST: "sha256:a"}) == (
        "{images: {api: {digest: sha256:a}}, version: 3.0.0}"
    )
    assert edited("version: 3.0.0", {DIGEST: "sha256:a"}) == (
        "version: 3.0.0\nimages:\n  api:\n    digest: sha256:a"
    )


def test_insertion_fills_key_without_value():
    assert edited("version: 3.0.0\nimages:  # none\nregions: []\n", {DIGEST: "sha256:a"}) == (
        "version: 3.0.0\nimages:  # none\n  api:\n    digest: sha256:a\nregions: []\n"
    )


def test_edit_preserves_anchor_before_value():
    assert edited("version: &v 3.0.0\n", {("version",): "3.1.0"}) == "version: &v 3.1.0\n"


def test_scalar_shared_by_alias_is_edited_once():
    text = "version: &v 3.9.0\nimages: {api: {tag: *v}}\n"
    values = {("version",): "3.10.0", ("images", "api", "tag"): "3.10.0"}
    assert edited(text, values) == text.replace("3.9.0", "3.10.0")


@pytest.mark.parametrize(
    "text",
    [
        "version: &v 3.0.0\nimages: {api: {tag: *v}}\n",
        "version: 3.0.0\nimages: {api: &pin {tag: 3.0.0}, operator: *pin}\n",
        "version: |-\n  3.0.0\n",
        'version: "3.0\\\n  .0"\n',
        "version: 3.0.0\nimages: ~\n",
    ],
    ids=[
        "shared by an anchor",
        "in a mapping that is shared",
        "in a block",
        "over two lines",
        "a mapping spelled null",
    ],
)
def test_unsupported_yaml_layout_is_rejected_with_manual_instructions(text):
    with pytest.raises(
        FleetError, match=r"x\.yaml: cannot edit this file automatically .* manually: version"
    ):
        edited(text, {("version",): "3.1.0", DIGEST: "sha256:a"})


@pytest.mark.parametrize("file", sorted(FLEET.glob("[!_]*.yaml")), ids=lambda file: file.stem)
def test_repository_fleet_files_can_be_edited_twice(file):
    data = file.read_bytes()
    once = set_values(data, file.name, {("version",): "4.0.0", DIGEST: "sha256:a"})
    images = read_yaml(data, file.name).root.value.get("images", {})
    assert len(once.splitlines()) == len(data.splitlines()) + (2 if images else 3)
    twice = set_values(once, file.name, {("version",): "5.0.0", DIGEST: "sha256:b"})
    root = read_yaml(twice, file.name).root
    assert root.value["version"] == "5.0.0"
    assert root.value["images"] == {**images, "api": {"digest": "sha256:b"}}


OVERRIDES = ("argocd", "layers", "app/shop", "overrides")


@pytest.mark.parametrize(
    "text",
    [
        "argocd: {mode: hub}  # ours\n",
        "argocd: { mode: hub, layers: { core: {overrides: {west: a}} } }",
        "argocd: {\n  mode: hub,  # größer\n}\n",
        "argocd:\t# ours\n    # one hub\n    mode: hub\n\n# next\nregions: []",
        "argocd:\n  layers:\n    # the shop\n    app/shop:\n      namespaces: [shop]\n",
        "argocd:\n  layers:\n    app/shop:\n      overrides:\n        east: a  # incident\n",
    ],
)
@pytest.mark.parametrize(
    ("start", "newline", "encoding"), [("", "\n", "utf-8"), ("\ufeff", "\r\n", "utf-16-le")]
)
def test_removing_new_values_in_any_order_restores_the_bytes(text, start, newline, encoding):
    original = (start + text.replace("\n", newline)).encode(encoding)
    values = {(*OVERRIDES, "west"): "1" * 40, (*OVERRIDES, "no"): "b", (*OVERRIDES, "north"): "c"}
    for paths in permutations(values):
        data = set_values(original, "x.yaml", values)
        for path in paths:
            data = remove_value(data, "x.yaml", path)
        assert data == original


def test_removal_keeps_comments_that_have_their_own_line():
    data = b"a:\n  b:\n    # inside\n    c: x  # about c\n  # about d\n  d: x\n"
    assert remove_value(data, "x.yaml", ("a", "b", "c")) == b"a:\n    # inside\n  # about d\n  d: x\n"


@pytest.mark.parametrize("key", ["a", "b"])
def test_removal_refuses_a_value_that_an_alias_shares(key):
    with pytest.raises(FleetError, match=f"remove this value manually: {key}.c"):
        remove_value(b"a: &shared {c: x, d: x}\nb: *shared\n", "x.yaml", (key, "c"))


def test_key_is_added_to_a_list_item_that_starts_with_a_block():
    before = b"regions:\n- api:\n    minReplicas: 3\n  name: one\n"
    after = set_values(before, "fleet/lab.yaml", {("regions", 0, "version"): "4.0.1"})
    assert after == b"regions:\n- version: 4.0.1\n  api:\n    minReplicas: 3\n  name: one\n"
