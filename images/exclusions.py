"""What packages bring and no process of ours reads: half of an image otherwise."""

from __future__ import annotations

import posixpath
import re
import struct
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from images import file_tree
from images.file_tree import Entry, Tree
from images.python_files import PACKAGES_DIR, STDLIB_DIR

_EXCLUDED_PATHS: Final = (
    # Debian's pages, translations and settings for programs that aren't here. Licences stay.
    r"usr/share/doc/(?!.*/copyright$).*",
    r"usr/share/(bash-completion|bug|debianutils|gcc|info|libc-bin|lintian|locale|man|menu|pixmaps|polkit-1)/.*",
    r"usr/share/(applications|base-files|gdb|perl5|zsh|keyrings|doc-base|common-licenses/.*\.gz)/.*",
    r"etc/(apt|cron\..*|default|dpkg|init\.d|kernel|logcheck|skel|systemd|update-motd\.d|profile\.d)/.*",
    r"var/(backups|cache|lib/(apt|dpkg|pam)|local|mail|spool)(/.*)?",
    # Encodings that the C library converts by itself are left; Python has its own.
    r"usr/lib/[^/]+/gconv/.*",
    r"usr/lib/(locale|systemd|tmpfiles\.d|sysusers\.d|mime|valgrind)/.*",
    r"usr/lib/[^/]+/(audit|perl-base|sasl2|engines-3|ossl-modules|krb5)/.*",
    r"usr/(games|include|libexec|src)/.*",
    # They are in one file by now.
    r"usr/share/ca-certificates/.*",
    # Python's own tests, editor, installer and documentation.
    rf"{re.escape(STDLIB_DIR)}/(idlelib|lib2to3|ensurepip|pydoc_data|test|turtledemo|tkinter|venv)/.*",
    rf"{re.escape(STDLIB_DIR)}/config-[^/]*/.*",
    # What needs libraries that `debian_mirror.LEFT_OUT` names.
    rf"{re.escape(STDLIB_DIR)}/lib-dynload/(_curses|_dbm|_sqlite3|_uuid|readline)[._].*",
    rf"{re.escape(STDLIB_DIR)}/(curses|sqlite3)/.*",
    r"usr/bin/(pinky|users|who)",
    # Tests, headers and types of the packages, and what is only for those who build with them.
    rf"{re.escape(PACKAGES_DIR)}/(.*/)?(tests?|testing)/.*\.py",
    rf"{re.escape(PACKAGES_DIR)}/numpy/(f2py|_pyinstaller|distutils)/.*",
    rf"{re.escape(PACKAGES_DIR)}/numpy/_core/(include|lib)/.*",
    # Its way for other Pythons than ours.
    rf"{re.escape(PACKAGES_DIR)}/zstandard/(_cffi\..*|backend_cffi\.py)",
    rf"{re.escape(PACKAGES_DIR)}/.*\.(a|c|h|hpp|lib|pxd|pxi|pyi|pyx|cc|cpp|rst|map)",
    r".*/__pycache__/.*",
)

_PATTERN: Final = re.compile("|".join(_EXCLUDED_PATHS))


def is_excluded(path: str) -> bool:
    return _PATTERN.fullmatch(path) is not None


def trim(tree: Tree) -> dict[str, Entry]:
    """The tree without such files, and without what only debuggers read of the others."""
    remaining = file_tree.without(tree, is_excluded)
    return {path: replace(entry, data=strip_debug_sections(entry.data)) for path, entry in remaining.items()}


_ELF_MAGIC = b"\x7fELF\x02\x01"
"""Of 64 bits, the lowest byte first: all that Debian builds for our processors."""

_PT_LOAD, _PT_DYNAMIC = 1, 2
_SHF_ALLOC = 2
"""The flag of a section that a running program has."""
_SHT_NOBITS = 8
"""The type of a section that takes no room in the file."""
_DT_NEEDED, _DT_STRTAB = 1, 5


def needed_libraries(data: bytes) -> tuple[str, ...]:
    """The names of the libraries; none for a file that isn't linked with any.

    They stand in the file's own tables (refspecs.linuxfoundation.org/elf/gabi4+/contents.html), whatever
    processor this machine has.
    """
    if not data.startswith(_ELF_MAGIC):
        return ()
    loaded, dynamic = [], None
    for kind, offset, address, length in _segments(data):
        if kind == _PT_LOAD:
            loaded.append((address, offset, length))
        elif kind == _PT_DYNAMIC:
            dynamic = (offset, length)
    if dynamic is None:
        return ()
    entries = list(struct.iter_unpack("<QQ", data[dynamic[0] : sum(dynamic)]))
    strtab_address = next((value for tag, value in entries if tag == _DT_STRTAB), None)
    if strtab_address is None:
        return ()
    start = next(
        offset + strtab_address - address
        for address, offset, size in loaded
        if address <= strtab_address < address + size
    )
    positions = (start + value for tag, value in entries if tag == _DT_NEEDED)
    return tuple(data[position : data.index(b"\0", position)].decode() for position in positions)


def missing_libraries(tree: Tree) -> Iterator[tuple[str, str]]:
    """Each file of an image that is linked with a library which the image doesn't have, and the library."""
    file_names = {posixpath.basename(path) for path in tree}
    for path, entry in tree.items():
        for name in needed_libraries(entry.data):
            if name not in file_names:
                yield path, name


def strip_debug_sections(data: bytes) -> bytes:
    """The file without its sections for debuggers, which are most of some wheels' libraries.

    Programs run by segments, so the list of sections goes, too. What lies between segments becomes zeros.
    """
    if not data.startswith(_ELF_MAGIC):
        return data
    segments = [*_segments(data)]
    output = bytearray(data)
    (table,) = struct.unpack_from("<Q", data, 40)
    size, count = struct.unpack_from("<HH", data, 58)
    for number in range(count):
        _, kind, flags, _, offset, length = struct.unpack_from("<IIQQQQ", data, table + number * size)
        if not flags & _SHF_ALLOC and kind != _SHT_NOBITS:
            output[offset : offset + length] = bytes(length)
    for kind, offset, _, length in segments:
        if kind == _PT_LOAD:
            output[offset : offset + length] = data[offset : offset + length]
    struct.pack_into("<Q", output, 40, 0)
    struct.pack_into("<HHH", output, 58, 0, 0, 0)
    end = max(offset + length for _, offset, _, length in segments)
    return bytes(output[:end])


def _segments(data: bytes) -> Iterator[tuple[int, int, int, int]]:
    """Type, place in the file, address and length in the file of each segment."""
    (table,) = struct.unpack_from("<Q", data, 32)
    size, count = struct.unpack_from("<HH", data, 54)
    for number in range(count):
        kind, _, offset, address, _, length = struct.unpack_from("<IIQQQQ", data, table + number * size)
        yield kind, offset, address, length
