"""Compile `charts_py/charts/_jsii/src` with jsii and pack it as `novacron-manifests.tgz`, which Python loads.

Run it as `python tools/compile_jsii_library.py [OUTPUT]`. It needs the npm registry unless the packages are
in npm's cache.
"""

from __future__ import annotations

import gzip
import io
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from charts_py.charts.nodejs import node_executable, npm_command

ASSEMBLY = Path(__file__).parent.parent / "charts_py" / "charts" / "_jsii"
ARCHIVE = ASSEMBLY / "novacron-manifests.tgz"
MODULES = sorted(file.stem for file in (ASSEMBLY / "src").glob("*.ts"))
TYPESCRIPT = tuple(f"src/{module}.ts" for module in MODULES)
SOURCES = ("package.json", "package-lock.json", "README.md", *TYPESCRIPT)
MEMBERS = (".jsii", *(f"lib/{module}.js" for module in MODULES), "package.json", *TYPESCRIPT)
"""The files that the jsii kernel reads, plus their sources, so that a test can compare them offline."""

NO_REGISTRY = ("ENOTFOUND", "EAI_AGAIN", "ECONNREFUSED", "ECONNRESET", "ETIMEDOUT", "ENETUNREACH")
"""The error codes that npm reports when the network is unavailable."""


def build(output: Path = ARCHIVE) -> None:
    """Write the archive to `output`. It has no timestamps, owners or source maps, so it is reproducible.

    Raises:
        subprocess.CalledProcessError: npm or the compiler failed. Its output has the reason.
    """
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for source in SOURCES:
            (directory / source).parent.mkdir(exist_ok=True)
            shutil.copyfile(ASSEMBLY / source, directory / source)
        _run([*npm_command(), "ci", "--ignore-scripts", "--no-audit", "--no-fund"], directory)
        _run(
            [str(node_executable()), "node_modules/jsii/bin/jsii", "--silence-warnings=reserved-word"],
            directory,
        )
        output.write_bytes(_pack(directory))


def _run(command: list[str], directory: Path) -> None:
    subprocess.run(command, cwd=directory, check=True, stdin=subprocess.DEVNULL, timeout=300)


def _pack(directory: Path) -> bytes:
    raw = io.BytesIO()
    with (
        gzip.GzipFile(fileobj=raw, mode="wb", mtime=0, filename="") as zipped,
        tarfile.open(fileobj=zipped, mode="w", format=tarfile.USTAR_FORMAT) as archive,
    ):
        for member in MEMBERS:
            content = (directory / member).read_bytes()
            info = tarfile.TarInfo(f"package/{member}")
            info.size = len(content)
            info.mode = 0o644
            archive.addfile(info, io.BytesIO(content))
    return raw.getvalue()


if __name__ == "__main__":
    build(*(Path(argument) for argument in sys.argv[1:2]))
