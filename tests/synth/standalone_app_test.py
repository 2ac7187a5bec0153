"""Run `examples/own_app/main.py`, a standalone cdk8s app that uses NovaCron's constructs."""

import dataclasses
import os
import re
import sys

import pytest
import yaml

from charts_py import settings
from charts_py.contract.schema.setting import is_required
from tests.repository import ROOT, program_output, run_program

EXAMPLE = ROOT / "examples" / "own_app" / "main.py"


def guide_example():
    page = (ROOT / "docs/guides/custom-constructs.md").read_text()
    return re.findall(r"```python\n(.*?)```", page, flags=re.DOTALL)[-1]


@pytest.fixture(scope="module")
def objects(tmp_path_factory):
    directory = tmp_path_factory.mktemp("own_app")
    # With an empty PATH, only the Node.js from the installed package is available.
    program_output(sys.executable, EXAMPLE, cwd=directory, PATH="/nowhere")
    return list(yaml.safe_load_all((directory / "dist" / "platform.k8s.yaml").read_text(encoding="utf-8")))


@pytest.mark.slow
def test_standalone_app_has_novacron_objects_and_its_own(objects):
    named = {(obj["kind"], obj["metadata"]["name"]): obj for obj in objects}
    assert ("Deployment", "novacron-api") in named
    assert named["ConfigMap", "dashboard"]["data"] == {"api": "http://novacron-api.novacron.svc:80"}


@pytest.mark.slow
def test_construct_attributes_match_the_synthesized_service(objects):
    services = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] == "Service"}
    assert 80 in [port["port"] for port in services["novacron-api"]["spec"]["ports"]]


@pytest.mark.slow
def test_single_construct_in_the_guide_synthesizes_without_warnings(tmp_path):
    program_output(
        sys.executable, "-W", "error::UserWarning", "-c", guide_example(), cwd=tmp_path, PATH="/nowhere"
    )
    by_kind = {
        obj["kind"]: obj for obj in yaml.safe_load_all((tmp_path / "dist/platform.k8s.yaml").read_text())
    }
    assert by_kind["HorizontalPodAutoscaler"]["spec"]["minReplicas"] == 2
    assert "StatefulSet" not in by_kind


@pytest.mark.slow
def test_strict_mypy_accepts_the_examples_and_rejects_each_mistake(tmp_path):
    mistakes = {
        "from charts_py import Postgres": "attr-defined",
        "from charts_py.settings import Postgres as Database": "attr-defined",
        'Region(environment="a", name="a", cluster="a", version="3.7.0", provider="gke")': "arg-type",
        'Region(environment="a", name="a", cluster="a")': "call-arg",
    }
    # A class with a required setting needs `@settings_class` to pass.
    for name, cls in vars(settings).items():
        if dataclasses.is_dataclass(cls) and any(map(is_required, dataclasses.fields(cls))):
            mistakes[f"settings.{name}()"] = "call-arg"
    lines = [*guide_example().splitlines(), *mistakes]
    (tmp_path / "mistakes.py").write_text("\n".join(lines))

    mypy = (sys.executable, "-m", "mypy", "--strict", "--cache-dir", os.devnull)
    output = run_program(*mypy, EXAMPLE, tmp_path / "mistakes.py").stdout

    errors = re.findall(r"mistakes\.py:(\d+): error: .*\[([\w-]+)\]$", output, flags=re.MULTILINE)
    assert {lines[int(number) - 1]: code for number, code in errors} == mistakes
    assert output.count(": error: ") == len(errors), output
