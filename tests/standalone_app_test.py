import os
import sys

import pytest
import yaml

from tests.repository import ROOT, printed

EXAMPLE = ROOT / "examples" / "own_app" / "main.py"


@pytest.fixture(scope="module")
def objects(tmp_path_factory):
    folder = tmp_path_factory.mktemp("own_app")
    # No Node but the one of the package.
    printed(sys.executable, EXAMPLE, cwd=folder, PATH="/nowhere")
    return list(yaml.safe_load_all((folder / "dist" / "platform.k8s.yaml").read_text(encoding="utf-8")))


@pytest.mark.slow
def test_an_app_of_a_user_has_our_construct_and_its_own_objects(objects):
    named = {(obj["kind"], obj["metadata"]["name"]): obj for obj in objects}
    assert ("Deployment", "novacron-api") in named
    assert named["ConfigMap", "dashboard"]["data"] == {"api": "http://novacron-api.novacron.svc:80"}


@pytest.mark.slow
def test_the_attributes_of_a_construct_agree_with_the_objects_it_makes(objects):
    services = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] == "Service"}
    assert 80 in [port["port"] for port in services["novacron-api"]["spec"]["ports"]]


@pytest.mark.slow
def test_the_example_is_typed_strictly():
    printed(sys.executable, "-m", "mypy", "--strict", "--cache-dir", os.devnull, EXAMPLE)
