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
from images.python_files import PACKAGES, STANDARD_LIBRARY

_PATHS: Final = (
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
    rf"{re.escape(STANDARD_LIBRARY)}/(idlelib|lib2to3|ensurepip|pydoc_data|test|turtledemo|tkinter|venv)/.*",
    rf"{re.escape(STANDARD_LIBRARY)}/config-[^/]*/.*",
    # What needs libraries that `debian_mirror.LEFT_OUT` names.
    rf"{re.escape(STANDARD_LIBRARY)}/lib-dynload/(_curses|_dbm|_sqlite3|_uuid|readline)[._].*",
    rf"{re.escape(STANDARD_LIBRARY)}/(curses|sqlite3)/.*",
    r"usr/bin/(pinky|users|who)",
    # Tests, headers and types of the packages, and what is only for those who build with them.
    rf"{re.escape(PACKAGES)}/(.*/)?(tests?|testing)/.*\.py",
    rf"{re.escape(PACKAGES)}/numpy/(f2py|_pyinstaller|distutils)/.*",
    rf"{re.escape(PACKAGES)}/numpy/_core/(include|lib)/.*",
    # Its way for other Pythons than ours.
    rf"{re.escape(PACKAGES)}/zstandard/(_cffi\..*|backend_cffi\.py)",
    rf"{re.escape(PACKAGES)}/.*\.(a|c|h|hpp|lib|pxd|pxi|pyi|pyx|cc|cpp|rst|map)",
    r".*/__pycache__/.*",
)

_PATTERN: Final = re.compile("|".join(_PATHS))


def left_out(path: str) -> bool:
    return _PATTERN.fullmatch(path) is not None


def trimmed(tree: Tree) -> dict[str, Entry]:
    """The tree without such files, and without what only debuggers read of the others."""
    kept = file_tree.without(tree, left_out)
    return {path: replace(entry, data=stripped(entry.data)) for path, entry in kept.items()}


_MAGIC = b"\x7fELF\x02\x01"
"""Of 64 bits, the lowest byte first: all that Debian builds for our processors."""

_LOAD, _DYNAMIC = 1, 2
_IN_MEMORY = 2
"""The flag of a section that a running program has."""
_NO_BITS = 8
"""The type of a section that takes no room in the file."""
_NEEDED, _STRINGS = 1, 5


def needed(data: bytes) -> tuple[str, ...]:
    """The names of the libraries; none for a file that isn't linked with any.

    They stand in the file's own tables (refspecs.linuxfoundation.org/elf/gabi4+/contents.html), whatever
    processor this machine has.
    """
    if not data.startswith(_MAGIC):
        return ()
    loaded, dynamic = [], None
    for kind, offset, address, length in _segments(data):
        if kind == _LOAD:
            loaded.append((address, offset, length))
        elif kind == _DYNAMIC:
            dynamic = (offset, length)
    if dynamic is None:
        return ()
    entries = list(struct.iter_unpack("<QQ", data[dynamic[0] : sum(dynamic)]))
    names = next((value for tag, value in entries if tag == _STRINGS), None)
    if names is None:
        return ()
    start = next(
        offset + names - address for address, offset, size in loaded if address <= names < address + size
    )
    places = (start + value for tag, value in entries if tag == _NEEDED)
    return tuple(data[place : data.index(b"\0", place)].decode() for place in places)


def missing(tree: Tree) -> Iterator[tuple[str, str]]:
    """Each file of an image that is linked with a library which the image doesn't have, and the library."""
    there = {posixpath.basename(path) for path in tree}
    for path, entry in tree.items():
        for name in needed(entry.data):
            if name not in there:
                yield path, name


def stripped(data: bytes) -> bytes:
    """The file without its sections for debuggers, which are most of some wheels' libraries.

    Programs run by segments, so the list of sections goes, too. What lies between segments becomes zeros.
    """
    if not data.startswith(_MAGIC):
        return data
    segments = [*_segments(data)]
    kept = bytearray(data)
    (table,) = struct.unpack_from("<Q", data, 40)
    size, count = struct.unpack_from("<HH", data, 58)
    for number in range(count):
        _, kind, flags, _, offset, length = struct.unpack_from("<IIQQQQ", data, table + number * size)
        if not flags & _IN_MEMORY and kind != _NO_BITS:
            kept[offset : offset + length] = bytes(length)
    for kind, offset, _, length in segments:
        if kind == _LOAD:
            kept[offset : offset + length] = data[offset : offset + length]
    struct.pack_into("<Q", kept, 40, 0)
    struct.pack_into("<HHH", kept, 58, 0, 0, 0)
    end = max(offset + length for _, offset, _, length in segments)
    return bytes(kept[:end])


def _segments(data: bytes) -> Iterator[tuple[int, int, int, int]]:
    """Type, place in the file, address and length in the file of each segment."""
    (table,) = struct.unpack_from("<Q", data, 32)
    size, count = struct.unpack_from("<HH", data, 54)
    for number in range(count):
        kind, _, offset, address, _, length = struct.unpack_from("<IIQQQQ", data, table + number * size)
        yield kind, offset, address, length
