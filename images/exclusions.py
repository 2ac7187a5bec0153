"""Removes unused files and debug sections, which would otherwise make up half of an image.

It also reads ELF files to check that the remaining programs have all of their shared libraries.
"""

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
    # Debian's documentation and translations, and configuration for absent programs. Licenses are kept.
    r"usr/share/doc/(?!.*/copyright$).*",
    r"usr/share/(bash-completion|bug|debianutils|gcc|info|libc-bin|lintian|locale|man|menu|pixmaps|polkit-1)/.*",
    r"usr/share/(applications|base-files|gdb|perl5|zsh|keyrings|doc-base|common-licenses/.*\.gz)/.*",
    r"etc/(apt|cron\..*|default|dpkg|init\.d|kernel|logcheck|skel|systemd|update-motd\.d|profile\.d)/.*",
    r"var/(backups|cache|lib/(apt|dpkg|pam)|local|mail|spool)(/.*)?",
    # The C library's character set converters. Its built-in encodings remain, and Python has its own codecs.
    r"usr/lib/[^/]+/gconv/.*",
    r"usr/lib/(locale|systemd|tmpfiles\.d|sysusers\.d|mime|valgrind)/.*",
    r"usr/lib/[^/]+/(audit|perl-base|sasl2|engines-3|ossl-modules|krb5)/.*",
    r"usr/(games|include|libexec|src)/.*",
    # These certificates have already been concatenated into one bundle.
    r"usr/share/ca-certificates/.*",
    # Python's test suite, IDLE, installer and documentation.
    rf"{re.escape(STDLIB_DIR)}/(idlelib|lib2to3|ensurepip|pydoc_data|test|turtledemo|tkinter|venv)/.*",
    rf"{re.escape(STDLIB_DIR)}/config-[^/]*/.*",
    # Modules and programs that need libraries from `debian_mirror.EXCLUDED_PACKAGES`.
    rf"{re.escape(STDLIB_DIR)}/lib-dynload/(_curses|_dbm|_sqlite3|_uuid|readline)[._].*",
    rf"{re.escape(STDLIB_DIR)}/(curses|sqlite3)/.*",
    r"usr/bin/(pinky|users|who)",
    # The Python packages' tests, headers, type stubs and other build-time files.
    rf"{re.escape(PACKAGES_DIR)}/(.*/)?(tests?|testing)/.*\.py",
    rf"{re.escape(PACKAGES_DIR)}/numpy/(f2py|_pyinstaller|distutils)/.*",
    rf"{re.escape(PACKAGES_DIR)}/numpy/_core/(include|lib)/.*",
    # The CFFI backend, which only other Python implementations use.
    rf"{re.escape(PACKAGES_DIR)}/zstandard/(_cffi\..*|backend_cffi\.py)",
    rf"{re.escape(PACKAGES_DIR)}/.*\.(a|c|h|hpp|lib|pxd|pxi|pyi|pyx|cc|cpp|rst|map)",
    r".*/__pycache__/.*",
)

_PATTERN: Final = re.compile("|".join(_EXCLUDED_PATHS))


def is_excluded(path: str) -> bool:
    return _PATTERN.fullmatch(path) is not None


def trim(tree: Tree) -> dict[str, Entry]:
    """Return the tree without excluded files, and with debug sections stripped from the remaining files."""
    remaining = file_tree.without(tree, is_excluded)
    return {path: replace(entry, data=strip_debug_sections(entry.data)) for path, entry in remaining.items()}


_ELF_MAGIC = b"\x7fELF\x02\x01"
"""Identifies 64-bit little-endian ELF, which is all that Debian builds for the supported architectures."""

_PT_LOAD, _PT_DYNAMIC = 1, 2
_SHF_ALLOC = 2
"""The flag of a section that is loaded into memory at run time."""
_SHT_NOBITS = 8
"""The type of a section that occupies no space in the file."""
_DT_NEEDED, _DT_STRTAB = 1, 5


def needed_libraries(data: bytes) -> tuple[str, ...]:
    """Return the shared libraries that a file needs, or nothing if it is not a dynamically linked ELF file.

    This parses the dynamic section (refspecs.linuxfoundation.org/elf/gabi4+/contents.html), so it also works
    for architectures other than this computer's.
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
    """Yield the path and library name for each file that needs a shared library that is not in the tree."""
    file_names = {posixpath.basename(path) for path in tree}
    for path, entry in tree.items():
        for name in needed_libraries(entry.data):
            if name not in file_names:
                yield path, name


def strip_debug_sections(data: bytes) -> bytes:
    """Return an ELF file without its debug sections, which make up most of some wheels' libraries.

    The loader uses only segments, so the section header table is removed too. Removed sections that lie
    between segments are zeroed.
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
    """Yield the type, file offset, virtual address and file size of each segment."""
    (table,) = struct.unpack_from("<Q", data, 32)
    size, count = struct.unpack_from("<HH", data, 54)
    for number in range(count):
        kind, _, offset, address, _, length = struct.unpack_from("<IIQQQQ", data, table + number * size)
        yield kind, offset, address, length
