"""`novacron synth` can update the manifest tree of the first release."""

import shutil

import pytest

from charts_py.output.generator_version import VERSION_FILE
from tests.released.data import unpack
from tests.repository import ROOT, Repository


@pytest.fixture
def repository(tmp_path):
    root = unpack("tree", tmp_path)
    shutil.copytree(ROOT / "schemas", root / "schemas")
    (root / ".novacron").mkdir()
    (root / ".novacron/bin").symlink_to(ROOT / ".novacron/bin")
    return Repository(root=root)


@pytest.mark.slow
def test_synth_prunes_files_in_a_released_index_and_keeps_foreign_files(repository):
    (index,) = (repository.root / "generated/staging").glob("*/.novacron-index")
    foreign = index.parent / "core/mine.yaml"
    foreign.write_text("mine\n")
    for name in ("production", "staging"):
        (repository.root / f"fleet/{name}.yaml").unlink()
    assert repository.novacron("release", "3.7.0").returncode == 0
    assert repository.novacron("synth", "--check").returncode == 1
    result = repository.novacron("synth")
    assert result.returncode == 0, result.stdout + result.stderr
    remaining = repository.generated_files().keys() - {VERSION_FILE}
    assert {path.split("/")[1] for path in remaining if path.startswith("generated/")} == {
        "example",
        "staging",
    }
    assert [path for path in remaining if path.startswith("generated/staging/")] == [
        foreign.relative_to(repository.root).as_posix()
    ]
