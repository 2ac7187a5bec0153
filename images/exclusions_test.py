import _ssl
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from images import exclusions, file_tree

PACKAGES = "usr/local/lib/python3.13/dist-packages"


@pytest.mark.parametrize(
    "path",
    [
        "usr/share/doc/bash/changelog.gz",
        "usr/share/man/man1/bash.1.gz",
        "usr/lib/x86_64-linux-gnu/gconv/EUC-JP.so",
        "usr/lib/python3.13/idlelib/run.py",
        f"{PACKAGES}/numpy/_core/tests/test_api.py",
        f"{PACKAGES}/numpy/__init__.pyi",
        f"{PACKAGES}/aiohttp/_websocket/mask.pyx",
    ],
)
def test_unused_files_are_excluded(path):
    assert exclusions.is_excluded(path)


@pytest.mark.parametrize(
    "path",
    [
        "usr/share/doc/bash/copyright",
        "usr/bin/bash",
        f"{PACKAGES}/numpy/_core/multiarray.py",
        f"{PACKAGES}/numpy.libs/libgfortran-83c28eba.so.5.0.0",
        f"{PACKAGES}/aiohttp-3.14.5.dist-info/METADATA",
        f"{PACKAGES}/aiohttp-3.14.5.dist-info/licenses/LICENSE.txt",
        f"{PACKAGES}/jsonschema_specifications/schemas/draft7/metaschema.json",
    ],
)
def test_licenses_programs_and_imported_files_are_kept(path):
    assert not exclusions.is_excluded(path)


LIBRARY = Path(_ssl.__file__).read_bytes()


def test_needed_libraries_are_read_from_the_elf_file():
    assert {"libc.so.6"} < set(exclusions.needed_libraries(LIBRARY))
    assert any(name.startswith("libssl.so.") for name in exclusions.needed_libraries(LIBRARY))


def test_script_needs_no_libraries():
    assert exclusions.needed_libraries(b"#!/bin/bash\n") == ()


def test_missing_library_is_reported_with_the_file_that_needs_it():
    present = {
        f"usr/lib/{name}": file_tree.file(b"")
        for name in exclusions.needed_libraries(LIBRARY)
        if "ssl" not in name
    }
    ((path, name),) = exclusions.missing_libraries({"usr/lib/_ssl.so": file_tree.file(LIBRARY), **present})
    assert path == "usr/lib/_ssl.so"
    assert name.startswith("libssl.so.")


def test_stripped_library_is_smaller_and_still_loads(tmp_path):
    library = Path(msgspec._core.__file__)
    stripped = exclusions.strip_debug_sections(library.read_bytes())
    assert len(stripped) < library.stat().st_size
    assert exclusions.needed_libraries(stripped) == exclusions.needed_libraries(library.read_bytes())
    (tmp_path / library.name).write_bytes(stripped)
    program = "import _core; print(_core.__file__)"
    result = subprocess.run(
        [sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert result.stdout == f"{tmp_path / library.name}\n"
