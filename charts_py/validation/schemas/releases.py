"""Fetch the third-party CRD releases that `schemas/lock.yaml` pins, from the upstream project or a mirror."""

from __future__ import annotations

import hashlib
import urllib.error
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from charts_py.contract.accessors import text
from charts_py.contract.program.http_request import open_url
from charts_py.contract.program.user_error import UserError
from charts_py.inputs.yaml_loader import MAX_FILE_BYTES, load_documents, load_value

LOCK_FILE = "lock.yaml"


class Upstream(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One entry of the lock file: a release of a project, and the kinds that NovaCron takes from it."""

    project: Annotated[str, Meta(pattern=r"^[a-z0-9]([a-z0-9-]*[a-z0-9])?$")]
    release: Annotated[str, Meta(pattern=r"^[A-Za-z0-9][A-Za-z0-9._+-]*$")]
    """Must be quoted in YAML, because the number 1.10 would be read as 1.1."""
    url: Annotated[str, Meta(pattern=r"^https://[^\s?#]+$")]
    """The base URL of `files`. It may contain `{release}`."""
    files: Annotated[
        tuple[Annotated[str, Meta(pattern=r"^\w[\w.-]*(/\w[\w.-]*)*$")], ...], Meta(min_length=1)
    ]
    """In the order in which they are concatenated in the mirror file."""
    sha256: Annotated[str, Meta(pattern="^[0-9a-f]{64}$")]
    """The digest of the mirror file, which is the output of `join_documents` for all files."""
    kinds: Annotated[
        tuple[Annotated[str, Meta(pattern=r"^([^\s/]+/)?[^\s/]+ \S+$")], ...], Meta(min_length=1)
    ]
    """In the form `apps/v1 Deployment`."""

    @property
    def urls(self) -> tuple[str, ...]:
        return tuple(
            f"{self.url.replace('{release}', self.release).rstrip('/')}/{name}" for name in self.files
        )

    @property
    def mirror_file(self) -> str:
        return f"{self.project}-{self.release}.yaml"


class _Lock(msgspec.Struct, forbid_unknown_fields=True):
    upstreams: Annotated[tuple[Upstream, ...], Meta(min_length=1)]


def read_lock(directory: Path) -> tuple[Upstream, ...]:
    """Return the entries of the lock file in `directory`. Raise UserError if it is unreadable or invalid."""
    path = directory / LOCK_FILE
    try:
        upstreams = msgspec.convert(load_value(path.read_bytes()), _Lock).upstreams
    except (OSError, ValueError) as error:
        raise UserError(f"{path}: cannot read the lock file: {error}") from error
    for noun, names in (
        ("project", [upstream.project for upstream in upstreams]),
        ("kind", [kind for upstream in upstreams for kind in upstream.kinds]),
    ):
        if duplicates := sorted({name for name in names if names.count(name) > 1}):
            raise UserError(f"{path}: the {noun} {', '.join(duplicates)} is listed twice; keep one")
    return upstreams


DOWNLOAD_TIMEOUT_SECONDS = 30
MAX_DOWNLOAD_BYTES = MAX_FILE_BYTES


def fetch(upstream: Upstream, mirror: Path | None) -> bytes:
    """Return the content of a release, verified by its SHA-256 digest. Download it if `mirror` is None.

    Raises:
        UserError: The file or URL cannot be read, or the digest differs from the lock file.
    """
    if mirror is None:
        content, origin = join_documents([_download(url) for url in upstream.urls]), " + ".join(upstream.urls)
    else:
        path = mirror / upstream.mirror_file
        origin = str(path)
        try:
            content = path.read_bytes()
        except OSError as error:
            raise UserError(
                f"{upstream.project}: cannot read {path} from the mirror: {error.strerror}"
            ) from error
    digest = hashlib.sha256(content).hexdigest()
    if digest != upstream.sha256:
        raise UserError(
            f"{upstream.project} {upstream.release}: {origin} has sha256 {digest}, but {LOCK_FILE} expects "
            f"{upstream.sha256}. If this is a new release that you have reviewed, update its sha256 in "
            f"{LOCK_FILE}. Otherwise, the file was modified after its release, so do not use it"
        )
    return content


def join_documents(files: Sequence[bytes]) -> bytes:
    """Return a single file unchanged, or several files as one YAML stream with a `---` line before each."""
    return files[0] if len(files) == 1 else b"".join(b"---\n" + file for file in files)


def _download(url: str) -> bytes:
    try:
        with open_url(url, timeout=DOWNLOAD_TIMEOUT_SECONDS) as response:
            content: bytes = response.read(MAX_DOWNLOAD_BYTES + 1)
    except urllib.error.HTTPError as error:
        raise UserError(
            f"{url}: the server responded with {error.code} {error.reason}; check url and files in "
            f"{LOCK_FILE}"
        ) from error
    except OSError as error:
        raise UserError(f"{url}: download failed: {error}; try again, or pass --mirror DIR") from error
    if len(content) > MAX_DOWNLOAD_BYTES:
        raise UserError(
            f"{url}: the file is larger than {MAX_DOWNLOAD_BYTES} bytes, the limit for a CRD file"
        )
    return content


def parse_crds(content: bytes, *, project: str) -> list[dict[str, Any]]:
    """Return the CRDs among the YAML documents in `content`. Raise UserError if it is not valid YAML."""
    documents = load_documents(content)
    for document in documents:
        if document.error is not None:
            raise UserError(f"{project}: not valid YAML: {document.error}")
    return [each.value for each in documents if text(each.value, "kind") == "CustomResourceDefinition"]
