"""Read and atomically replace a certificate, its key and its CA bundle as one unit.

The layout is that of a Secret mounted by Kubernetes: `tls.crt` is a symlink to `..data/tls.crt`, and `..data`
is a symlink to a directory with all files of one version. A reader therefore never sees a key with the wrong
certificate.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import stat
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import Final

from charts_py.contract import names, path_checks
from dwcp_runtime.process import tls_context
from dwcp_runtime.process.synced_file import sync_directory, write_synced
from dwcp_runtime.process.tls_check import certificates
from dwcp_runtime.process.tls_context import TlsFilesError

_CURRENT_LINK: Final = "..data"
_VERSION_PREFIX: Final = "..version-"


@dataclass(frozen=True)
class TlsFiles:
    """The PEM content of the three files."""

    certificate: bytes
    key: bytes
    authorities: bytes

    @property
    def digest(self) -> str:
        """The SHA-256 of the certificate and the CA bundle. The private key is not included."""
        return sha256(self.certificate + b"\0" + self.authorities).hexdigest()

    def shares_ca(self, other: TlsFiles) -> bool:
        return not set(certificates(self.authorities)).isdisjoint(certificates(other.authorities))


def read(directory: Path, file_names: Mapping[str, str] | None = None) -> TlsFiles | None:
    """Read the files of one version. Return None if any of them is missing.

    `file_names` maps entries of `names.TLS_FILES` to different file names.

    Raises:
        OSError: A file exists but cannot be read.
    """
    current = directory / _CURRENT_LINK
    source = current.resolve() if path_checks.is_symlink(current) else directory
    try:
        return TlsFiles(
            *((source / (file_names or {}).get(name, name)).read_bytes() for name in names.TLS_FILES)
        )
    except FileNotFoundError:
        return None


def write(directory: Path, files: TlsFiles) -> None:
    """Replace the files atomically and durably. On error, the previous files remain.

    Raises:
        TlsFilesError: The new files are unusable.
        OSError: The files cannot be written.
    """
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    with _locked(directory):
        new = _write_version(directory, dict(zip(names.TLS_FILES, _contents(files), strict=True)))
        try:
            _check(new)
            if not path_checks.is_symlink(directory / _CURRENT_LINK):
                _adopt_plain_files(directory)
            for name in names.TLS_FILES:
                _replace_with_symlink(directory / name, f"{_CURRENT_LINK}/{name}")
            _replace_with_symlink(directory / _CURRENT_LINK, new.name)
        except BaseException:
            shutil.rmtree(new, ignore_errors=True)
            raise
        sync_directory(directory)
        for old in directory.glob(f"{_VERSION_PREFIX}*"):
            if old != new:
                shutil.rmtree(old, ignore_errors=True)


def _check(new: Path) -> None:
    try:
        tls_context.load(new)
    except TlsFilesError as error:
        # Remove the temporary directory from the message, because it is deleted before anyone reads it.
        raise TlsFilesError(str(error).replace(f"{new}/", "the new ")) from error


def _contents(files: TlsFiles) -> tuple[bytes, bytes, bytes]:
    return files.certificate, files.key, files.authorities


def _adopt_plain_files(directory: Path) -> None:
    """Copy existing plain files into a version directory.

    Symlinks can then replace them one by one with the same content.
    """
    contents = {}
    for name in names.TLS_FILES:
        with suppress(FileNotFoundError):
            contents[name] = (directory / name).read_bytes()
    if contents:
        _replace_with_symlink(directory / _CURRENT_LINK, _write_version(directory, contents).name)


def _write_version(directory: Path, contents: Mapping[str, bytes]) -> Path:
    """Write a new version directory with the ownership and modes of the existing files.

    If there are none, only the owner has access.
    """
    version_dir = Path(tempfile.mkdtemp(prefix=_VERSION_PREFIX, dir=directory))
    for name, content in contents.items():
        write_synced(version_dir / name, content)
        _copy_permissions(version_dir / name, directory / name, 0o600)
    _copy_permissions(version_dir, directory, 0o700)
    return version_dir


def _copy_permissions(new: Path, old: Path, mode: int) -> None:
    try:
        old_status = old.stat()
    except FileNotFoundError:
        new.chmod(mode)
        return
    if (old_status.st_uid, old_status.st_gid) != (new.stat().st_uid, new.stat().st_gid):
        os.chown(new, old_status.st_uid, old_status.st_gid)
    new.chmod(stat.S_IMODE(old_status.st_mode))


def _replace_with_symlink(path: Path, target: str) -> None:
    """Atomically make `path` a symlink to `target`, replacing whatever is there."""
    if path_checks.is_symlink(path) and str(path.readlink()) == target:
        return
    new = path.with_name(f".{path.name}.new")
    new.unlink(missing_ok=True)
    new.symlink_to(target)
    new.replace(path)


@contextmanager
def _locked(directory: Path) -> Iterator[None]:
    """Hold an exclusive lock on the directory, because several programs may renew its certificate."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
