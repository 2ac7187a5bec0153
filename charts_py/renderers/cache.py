"""The cache of remote charts, Git repositories and files.

Each entry is one file whose name is the digest of everything that determines its content. A download runs in
an empty directory and reads nothing from the repository, so one key cannot affect the entry of another.

The file `v1/KIND-DIGEST` is a packaged chart, a ZIP archive of a Git revision, or a plain file. The digest is
the SHA-256 of its key.
"""

from __future__ import annotations

import gzip
import hashlib
import json
import os
import re
import tempfile
import zipfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract.schema.patterns import IMAGE_DIGEST
from charts_py.contract.version_order import EXACT_VERSION
from charts_py.renderers.downloads import archive_revision, download_file, pull_chart
from charts_py.renderers.error_output import error_message, without_credentials
from charts_py.renderers.errors import NotFetchedError, NotRenderedError
from charts_py.renderers.parallel import Once
from charts_py.renderers.tree import DAMAGED_ARCHIVE_ERRORS, Tree, check_size, unpack_chart, zip_tree

_CHART_NAME: Final = re.compile(r"\w[\w.-]*(/\w[\w.-]*)*")
_CHART_REPOSITORY: Final = re.compile(r"(https?|oci)://[\w\[]\S*")
_GIT_URL: Final = re.compile(r"(https?|ssh)://[\w\[]\S*|\w[\w-]*@\w[\w.-]*[:/]\S+")
_GIT_REF: Final = re.compile(r"\w[\w./+@-]*")
_COMMIT: Final = re.compile(r"[0-9a-f]{40}")

_Download = Callable[[Path], Path]


class Cache:
    """The remote sources of one run. Without `fetch`, it only reads existing entries.

    Synth passes `pinned_only`, because its output must not change when a chart has a new release.
    """

    def __init__(
        self,
        *,
        fetch: bool = False,
        pinned_only: bool = False,
        progress: Callable[[str], None] = lambda _: None,
    ) -> None:
        user_cache = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"))  # noqa: PTH111
        self.directory = Path(
            os.environ.get("NOVACRON_CACHE_DIR") or user_cache / "novacron/sources"
        ).absolute()
        self._fetch, self._pinned_only, self._progress = fetch, pinned_only, progress
        self._entries: Once[Path] = Once()
        self._trees: Once[Tree] = Once()

    def chart(self, repository: str, name: str, version: str) -> bytes:
        """Return a packaged chart. With `fetch`, the newest version of a range is downloaded again."""
        repository = repository.rstrip("/")
        description = without_credentials(f"chart {name} {version} from {repository}")
        if not _CHART_REPOSITORY.fullmatch(repository) or not _CHART_NAME.fullmatch(name):
            raise NotRenderedError(
                f"The {description} has an unsupported address.",
                "Name the chart, and give its repository as an https:// or oci:// URL.",
            )
        is_range = not EXACT_VERSION.fullmatch(version) and not re.fullmatch(IMAGE_DIGEST, version)
        if is_range and self._pinned_only:
            raise NotRenderedError(
                f"The {description} has no exact version.",
                "Pin the version. For a chart's dependency, you can commit Chart.lock instead.",
            )
        download = partial(pull_chart, repository, name, version)
        entry = self._entry(("chart", repository, name, version), description, download, can_change=is_range)
        return entry.read_bytes()

    def chart_tree(self, repository: str, name: str, version: str) -> Tree:
        def unpack() -> Tree:
            files = unpack_chart(self.chart(repository, name, version), name)
            return Tree(files, files.get)

        return self._trees.get((repository, name, version), unpack)

    def git(self, url: str, ref: str) -> Tree:
        """Return the files of a Git repository. With `fetch`, a branch or tag is downloaded again."""
        ref = ref or "HEAD"
        description = without_credentials(f"revision {ref} of {url}")
        if not _GIT_URL.fullmatch(url) or not _GIT_REF.fullmatch(ref) or ref.endswith(".x"):
            raise NotRenderedError(
                f"The {description} is not supported.",
                "Use an HTTPS or SSH URL, and a branch, tag or commit.",
            )
        download = partial(archive_revision, url, ref)
        entry = self._entry(("git", url, ref), description, download, can_change=not _COMMIT.fullmatch(ref))
        return self._trees.get(entry, lambda: zip_tree(zipfile.ZipFile(entry)))

    def file(self, url: str) -> bytes:
        """Return the content of an HTTP URL. With `fetch`, it is downloaded again."""
        description = without_credentials(f"file {url}")
        if not url.startswith(("https://", "http://")):
            raise NotRenderedError(f"The {description} has an unsupported address.", "Use an https:// URL.")
        return self._entry(
            ("file", url), description, partial(download_file, url), can_change=True
        ).read_bytes()

    def _entry(
        self, key: tuple[str, ...], description: str, download: _Download, can_change: bool = False
    ) -> Path:
        entry = self.directory / "v1" / f"{key[0]}-{hashlib.sha256(json.dumps(key).encode()).hexdigest()}"

        def provide() -> Path:
            exists = entry.is_file()
            if exists and not (can_change and self._fetch) and self._is_intact(key[0], entry):
                return entry
            if not self._fetch:
                problem = "is damaged in the cache" if exists else "is not in the cache"
                raise NotFetchedError(f"The {description} {problem}.")

            self._progress(f"Fetching the {description}")
            try:
                self._store(entry, description, download)
            except OSError as error:
                message = error_message(str(error).encode(), [{"url": key[1]}])
                raise NotRenderedError(
                    f"The {description} could not be fetched: {message}",
                    "Check the address, the version, your credentials and the cache directory.",
                ) from error
            return entry

        return self._entries.get(key, provide)

    def _store(self, entry: Path, description: str, download: _Download) -> None:
        entry.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="download-", dir=self.directory) as directory:
            file = download(Path(directory))
            check_size(file.stat().st_size, f"The {description}")
            with file.open("rb") as written:
                os.fsync(written.fileno())
            file.replace(entry)

    def _is_intact(self, kind: str, entry: Path) -> bool:
        """Verify the checksums of an archive. A plain file has none, but each fetch replaces it."""
        try:
            if kind == "chart":
                with gzip.open(entry) as chart:
                    while chart.read(2**20):
                        check_size(chart.tell(), "A cached chart")
                    return chart.tell() > 0
            if kind == "git":
                with zipfile.ZipFile(entry) as archive:
                    # Reading a member verifies it too. Only a run that can repair the entry reads them all.
                    return not self._fetch or archive.testzip() is None
        except DAMAGED_ARCHIVE_ERRORS:
            return False
        return True
