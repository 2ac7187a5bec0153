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
def test_what_no_process_reads_is_left_out(path):
    assert exclusions.left_out(path)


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
def test_licences_and_what_is_imported_stay(path):
    assert not exclusions.left_out(path)


LIBRARY = Path(_ssl.__file__).read_bytes()


def test_the_libraries_of_a_program_are_those_that_its_tables_name():
    assert {"libc.so.6"} < set(exclusions.needed(LIBRARY))
    assert any(name.startswith("libssl.so.") for name in exclusions.needed(LIBRARY))


def test_a_script_is_linked_with_nothing():
    assert exclusions.needed(b"#!/bin/bash\n") == ()


def test_a_library_that_an_image_lacks_is_named_with_who_needs_it():
    found = {
        f"usr/lib/{name}": file_tree.file(b"") for name in exclusions.needed(LIBRARY) if "ssl" not in name
    }
    ((path, name),) = exclusions.missing({"usr/lib/_ssl.so": file_tree.file(LIBRARY), **found})
    assert path == "usr/lib/_ssl.so"
    assert name.startswith("libssl.so.")


def test_a_library_works_without_what_debuggers_read(tmp_path):
    library = Path(msgspec._core.__file__)
    stripped = exclusions.stripped(library.read_bytes())
    assert len(stripped) < library.stat().st_size
    assert exclusions.needed(stripped) == exclusions.needed(library.read_bytes())
    (tmp_path / library.name).write_bytes(stripped)
    program = "import _core; print(_core.__file__)"
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert done.stdout == f"{tmp_path / library.name}\n"
