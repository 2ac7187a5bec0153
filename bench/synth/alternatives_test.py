import json
import subprocess
from pathlib import Path

import pytest

from bench.synth.alternatives import (
    ALTERNATIVES,
    VALIDATING_ALTERNATIVE,
    Objects,
    all_objects,
    install_cdk8s,
    parse,
    read_tree,
)
from tests.harness.toolchain import BINARIES, CHECKOUT


@pytest.fixture(scope="module")
def objects() -> Objects:
    return read_tree(CHECKOUT)


@pytest.mark.slow
def test_read_tree_returns_every_object_with_a_unique_identity(objects: Objects) -> None:
    manifests = all_objects(objects)
    identities = {
        (each["apiVersion"], each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"])
        for each in manifests
    }
    assert len(identities) == len(manifests) >= len(list(CHECKOUT.glob("generated/*/*/*/*/*.yaml"))) > 0


@pytest.mark.long(seconds=8)
@pytest.mark.parametrize("alternative", ALTERNATIVES, ids=lambda rival: rival.name)
def test_every_alternative_tool_generates_the_same_objects(
    alternative, objects: Objects, tmp_path: Path
) -> None:
    tool = next((each for each in ("helm", "kubectl") if each in alternative.command_template), None)
    if tool and not (BINARIES / tool).is_file():
        pytest.skip(f"{tool} isn't built; run: python tools/build.py {tool}")
    if not tool:
        try:
            install_cdk8s()
        except subprocess.CalledProcessError:
            pytest.skip("npm's registry cannot be reached: cdk8s in TypeScript was not tried")
    directory = tmp_path / "input"
    alternative.write_input(objects, directory)
    result = subprocess.run(alternative.command(directory), capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    written = [result.stdout, *(file.read_text() for file in directory.glob("dist/*.yaml"))]
    generated = {json.dumps(each, sort_keys=True) for text in written for each in parse(text)}
    assert generated == {json.dumps(each, sort_keys=True) for each in all_objects(objects)}


@pytest.mark.long(seconds=5)
@pytest.mark.validator
def test_kubeconform_checks_every_object_that_helm_renders(objects: Objects, tmp_path: Path) -> None:
    directory = tmp_path / VALIDATING_ALTERNATIVE.name
    VALIDATING_ALTERNATIVE.write_input(objects, directory)
    command = VALIDATING_ALTERNATIVE.command(directory)

    result = subprocess.run(command, capture_output=True, text=True, check=False)

    assert result.returncode == 0, result.stdout + result.stderr
    assert f"Valid: {len(all_objects(objects))}, Invalid: 0, Errors: 0, Skipped: 0" in result.stdout
