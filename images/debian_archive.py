"""Unpacks Debian packages (`.deb` files) and merges them into the base file system of an image."""

from __future__ import annotations

import io
import tarfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract.processes.commands import USER_ID
from charts_py.contract.program.user_error import UserError
from images import file_tree
from images.architecture import PYTHON
from images.exclusions import is_excluded
from images.file_tree import Entry, Tree

_MAGIC = b"!<arch>\n"
_HEADER_BYTES = 60


@dataclass(frozen=True, kw_only=True)
class Package:
    control: str
    """The control paragraph as `dpkg` stores it, with `Package`, `Version` and other fields."""
    files: dict[str, Entry]

    @property
    def fields(self) -> dict[str, str]:
        """The control fields. Multi-line fields are reduced to their first line."""
        return parse_fields(self.control)


def parse_fields(paragraph: str) -> dict[str, str]:
    """Parse `Name: value` lines into a mapping, skipping continuation lines."""
    lines = (line.partition(":") for line in paragraph.splitlines() if line and not line[0].isspace())
    return {name: value.strip() for name, _, value in lines}


def read(data: bytes, name: str) -> Package:
    """Unpack the package in `data`. `name` identifies it in error messages."""
    members = dict(_ar_members(data, name))
    try:
        (control,) = (each for each in members if each.startswith("control.tar"))
        (content,) = (each for each in members if each.startswith("data.tar"))
        with tarfile.open(fileobj=io.BytesIO(members[control])) as archive:
            stream = archive.extractfile("./control")
            assert stream is not None
            paragraph = stream.read().decode()
        with tarfile.open(fileobj=io.BytesIO(members[content])) as archive:
            files = dict(_tar_entries(archive))
    except (ValueError, KeyError, tarfile.TarError) as error:
        raise UserError(
            f"{name}: cannot read this Debian package: {error}; delete it and build again"
        ) from error
    return Package(control=paragraph.strip() + "\n", files=files)


def _ar_members(data: bytes, name: str) -> Iterator[tuple[str, bytes]]:
    if not data.startswith(_MAGIC):
        raise UserError(f"{name}: not a valid Debian package; delete it and build again")
    offset = len(_MAGIC)
    while offset + _HEADER_BYTES <= len(data):
        header = data[offset : offset + _HEADER_BYTES]
        size = int(header[48:58])
        offset += _HEADER_BYTES
        if offset + size > len(data):
            raise UserError(f"{name}: the file is truncated; delete it and build again")
        yield header[:16].decode().strip().rstrip("/"), data[offset : offset + size]
        offset += size + size % 2


def _tar_entries(archive: tarfile.TarFile) -> Iterator[tuple[str, Entry]]:
    for member in archive:
        path = file_tree.merged_usr(member.name.removeprefix("./").strip("/"))
        if path in ("", "."):
            continue
        if member.isdir():
            yield path, file_tree.without_setuid(file_tree.directory(member.mode))
        elif member.issym():
            yield path, file_tree.link(member.linkname)
        elif member.isfile() or member.islnk():
            stream = archive.extractfile(member)
            assert stream is not None
            yield path, file_tree.without_setuid(file_tree.file(stream.read(), mode=member.mode))
        else:
            raise ValueError(f"{path} is a device or a pipe")


CA_BUNDLE: Final = "etc/ssl/certs/ca-certificates.crt"
_CERTIFICATES_DIR: Final = "usr/share/ca-certificates/"
DPKG_STATUS_DIR: Final = "var/lib/dpkg/status.d"
"""Vulnerability scanners look here for the Debian packages of an image that has no dpkg."""


def root_file_system(packages: Iterable[Package]) -> dict[str, Entry]:
    """Merge the packages' files, remove excluded paths, and add package metadata and configuration files."""
    tree: dict[str, Entry] = {}
    status_files = {}
    for package in packages:
        tree |= package.files
        status_files[f"{DPKG_STATUS_DIR}/{package.fields['Package']}"] = file_tree.file(
            package.control.encode()
        )
    return {**file_tree.without(tree, is_excluded), **status_files, **post_install_files(tree)}


def post_install_files(tree: Tree) -> dict[str, Entry]:
    """Return the files that the packages' maintainer scripts would create during installation."""
    roots = [entry.data for path, entry in sorted(tree.items()) if path.startswith(_CERTIFICATES_DIR)]
    with_parents = file_tree.with_parent_directories(tree)
    users = f"root:x:0:0:root:/root:/bin/bash\nnovacron:x:{USER_ID}:{USER_ID}:NovaCron:/tmp:/bin/bash\n"
    return {
        **{
            name: file_tree.link(f"usr/{name}")
            for name in file_tree.MERGED_USR_DIRS
            if f"usr/{name}" in with_parents
        },
        CA_BUNDLE: file_tree.file(b"".join(roots)),
        "usr/lib/ssl/cert.pem": file_tree.link(f"/{CA_BUNDLE}"),
        "etc/passwd": file_tree.file(users.encode()),
        "etc/group": file_tree.file(f"root:x:0:\nnovacron:x:{USER_ID}:\n".encode()),
        "etc/nsswitch.conf": file_tree.file(b"group: files\nhosts: files dns\npasswd: files\n"),
        "usr/bin/sh": file_tree.link("bash"),
        "usr/bin/python3": file_tree.link(f"python{PYTHON}"),
        "tmp": file_tree.directory(0o1777),
    }
