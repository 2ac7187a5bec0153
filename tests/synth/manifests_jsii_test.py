"""The committed jsii archive matches its TypeScript source."""

import json
import runpy
import sys
import tarfile
from pathlib import Path

import pytest

from tests.repository import ROOT, run_program

BUILDER = runpy.run_path(str(ROOT / "tools" / "compile_jsii_library.py"))


def contents(archive: Path) -> dict[str, bytes]:
    with tarfile.open(archive) as opened:
        return {
            member.name: file.read() for member in opened.getmembers() if (file := opened.extractfile(member))
        }


@pytest.mark.parametrize("member", [*BUILDER["TYPESCRIPT"], "package.json"])
def test_committed_archive_contains_the_committed_source(member: str) -> None:
    packed = contents(BUILDER["ARCHIVE"])[f"package/{member}"]
    assert packed == (BUILDER["ASSEMBLY"] / member).read_bytes()


def test_committed_archive_contains_the_committed_readme() -> None:
    assembly = json.loads(contents(BUILDER["ARCHIVE"])["package/.jsii"])
    readme = (BUILDER["ASSEMBLY"] / "README.md").read_text()
    assert assembly["readme"]["markdown"] == readme, "run `python tools/compile_jsii_library.py`"


@pytest.mark.long(seconds=8)
def test_compiling_the_source_reproduces_the_committed_archive(tmp_path: Path) -> None:
    output = tmp_path / "built.tgz"
    result = run_program(sys.executable, "tools/compile_jsii_library.py", output)
    if result.returncode and any(code in result.stderr for code in BUILDER["NO_REGISTRY"]):
        pytest.skip("the npm registry is unreachable, so the source was compared but not compiled")
    assert result.returncode == 0, result.stdout + result.stderr
    assert contents(output) == contents(BUILDER["ARCHIVE"])
