import json
import subprocess
from pathlib import Path

import pytest

from bench.synth.alternatives import RIVALS, Objects, everything, install_cdk8s, parse, read_tree
from tests.harness.toolchain import BINARIES, CHECKOUT


@pytest.fixture(scope="module")
def objects() -> Objects:
    return read_tree(CHECKOUT)


@pytest.mark.slow
def test_no_object_of_the_tree_is_missing_or_has_the_identity_of_another(objects: Objects) -> None:
    found = everything(objects)
    identities = {
        (each["apiVersion"], each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"])
        for each in found
    }
    assert len(identities) == len(found) >= len(list(CHECKOUT.glob("generated/*/*/*/*/*.yaml"))) > 0


@pytest.mark.long(seconds=8)
@pytest.mark.parametrize("rival", RIVALS, ids=lambda rival: rival.name)
def test_every_tool_gives_the_same_objects(rival, objects: Objects, tmp_path: Path) -> None:
    tool = next((each for each in ("helm", "kubectl") if each in rival.called), None)
    if tool and not (BINARIES / tool).is_file():
        pytest.skip(f"{tool} isn't built; run: python tools/build.py {tool}")
    if not tool:
        try:
            install_cdk8s()
        except subprocess.CalledProcessError:
            pytest.skip("npm's registry cannot be reached: cdk8s in TypeScript was not tried")
    folder = tmp_path / "input"
    rival.put(objects, folder)
    done = subprocess.run(rival.command(folder), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    written = [done.stdout, *(file.read_text() for file in folder.glob("dist/*.yaml"))]
    given = {json.dumps(each, sort_keys=True) for text in written for each in parse(text)}
    assert given == {json.dumps(each, sort_keys=True) for each in everything(objects)}
