import json
import re
import tempfile

import pytest

from tools.docgen import cli
from tools.docgen.pages import ROOT, pages


@pytest.fixture(scope="module")
def generated():
    return pages(ROOT)


def test_generated_pages_are_up_to_date(generated):
    for name, content in generated.items():
        assert (ROOT / name).read_text("utf-8") == content, f"{name} is out of date; run `make synth`"


def test_no_generated_row_lacks_a_description(generated):
    checked = {name: text for name, text in generated.items() if "prerequisites" not in name}
    rows = [row for text in checked.values() for row in re.findall(r"^\| `.*\| \|$", text, re.MULTILINE)]
    assert rows == []


def test_cli_reference_does_not_depend_on_the_environment(generated, monkeypatch, tmp_path):
    monkeypatch.setenv("COLUMNS", "30")
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("NOVACRON_PLAIN_HOST", "*")
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    assert cli.page() == generated["docs/reference/cli.md"]


def schema_keys(schema, prefix=""):
    entries = schema.get("properties", {})
    if entries and (other := schema.get("additionalProperties")):
        entries = {**entries, "NAME": other}
    for key, entry in entries.items():
        yield prefix + key
        yield from schema_keys(entry.get("items", entry), f"{prefix}{key}{'[]' * ('items' in entry)}.")


def test_fleet_reference_lists_every_key_of_the_schema(generated):
    page = generated["docs/reference/fleet-file.md"]
    listed = set(re.findall(r"^\| `(.+?)` \|", page, re.MULTILINE))
    for path, original in re.findall(r"^\| `(.+?)` \|.* Same keys as `(.+?)`", page, re.MULTILINE):
        listed |= {path + key.removeprefix(original) for key in listed if key.startswith(f"{original}.")}
    schema = json.loads((ROOT / "schemas/fleet.schema.json").read_text("utf-8"))
    per_region = set(schema_keys(schema["properties"]["defaults"]))
    expanded = {f"{parent}.{key}" for parent in ("defaults", "regions[]") for key in per_region & listed}
    assert (listed - per_region) | expanded == set(schema_keys(schema))
