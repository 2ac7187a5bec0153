"""The cache of remote charts, Git repositories and files. Only this module uses the network.

Each entry is one file whose name is the digest of everything that determines its content. A download runs in
an empty directory and reads nothing from the repository, so one key cannot affect the entry of another.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import tempfile
import time
import zipfile
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from typing import Any, Final, Generic, TypeVar

from charts_py.contract.accessors import text
from charts_py.renderers.error_output import error_message, without_credentials
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.process import find_tool, run
from charts_py.renderers.tree import Tree, check_size, unpack_chart, zip_tree

TIMEOUT_SECONDS: Final = 300
FETCH_REMEDY: Final = "Run again with --fetch."
_STALL_SECONDS: Final = 30
_EXACT_VERSION: Final = re.compile(r"v?\d+\.\d+\.\d+(-[\w.-]+)?(\+[\w.-]+)?|sha256:[0-9a-f]{64}")
_CHART_NAME: Final = re.compile(r"\w[\w.-]*(/\w[\w.-]*)*")
_CHART_REPOSITORY: Final = re.compile(r"(https?|oci)://[\w\[]\S*")
_LOOPBACK_REGISTRY: Final = re.compile(r"oci://(localhost|127(\.\d+){3}|\[::1\])(:\d+)?(/|$)")
_GIT_URL: Final = re.compile(r"(https?|ssh)://[\w\[]\S*|\w[\w-]*@\w[\w.-]*[:/]\S+")
_GIT_REF: Final = re.compile(r"\w[\w./+@-]*")
_COMMIT: Final = re.compile(r"[0-9a-f]{40}")

_Value = TypeVar("_Value")
_Download = Callable[[Path], Path]


class Once(Generic[_Value]):
    """Computes each key's value once, even if several threads request it. Failures are remembered too."""

    def __init__(self) -> None:
        self._results: dict[Any, Future[_Value]] = {}

    def get(self, key: Any, compute: Callable[[], _Value]) -> _Value:
        result: Future[_Value] = Future()
        if self._results.setdefault(key, result) is result:
            try:
                result.set_result(compute())
            except BaseException as error:  # Other threads wait for the result.
                result.set_exception(error)
        return self._results[key].result()


class Cache:
    """The remote sources of one run. Without `fetch`, it only reads existing entries."""

    def __init__(self, *, fetch: bool = False, progress: Callable[[str], None] = lambda _: None) -> None:
        user_cache = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"))  # noqa: PTH111
        self.directory = Path(
            os.environ.get("NOVACRON_CACHE_DIR") or user_cache / "novacron/sources"
        ).absolute()
        self._fetch, self._progress = fetch, progress
        self._entries: Once[Path] = Once()
        self._trees: Once[Tree] = Once()

    def chart(self, repository: str, name: str, version: str) -> bytes:
        """Return a packaged chart."""
        repository = repository.rstrip("/")
        description = without_credentials(f"chart {name} {version} from {repository}")
        if not _CHART_REPOSITORY.fullmatch(repository) or not _CHART_NAME.fullmatch(name):
            raise NotRenderedError(
                f"The {description} has an unsupported address.",
                "Name the chart, and give its repository as an https:// or oci:// URL.",
            )
        if not _EXACT_VERSION.fullmatch(version):
            raise NotRenderedError(
                f"The {description} has no exact version.",
                "Pin the version. For a chart's dependency, you can commit Chart.lock instead.",
            )
        download = partial(_pull_chart, repository, name, version)
        return self._entry(("chart", repository, name, version), description, download).read_bytes()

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
        download = partial(_archive_revision, url, ref)
        entry = self._entry(("git", url, ref), description, download, can_change=not _COMMIT.fullmatch(ref))
        return self._trees.get(entry, lambda: zip_tree(zipfile.ZipFile(entry)))

    def file(self, url: str) -> bytes:
        """Return the content of an HTTP URL. With `fetch`, it is downloaded again."""
        description = without_credentials(f"file {url}")
        if not url.startswith(("https://", "http://")):
            raise NotRenderedError(f"The {description} has an unsupported address.", "Use an https:// URL.")
        return self._entry(("file", url), description, partial(_download, url), can_change=True).read_bytes()

    def _entry(
        self, key: tuple[str, ...], description: str, download: _Download, can_change: bool = False
    ) -> Path:
        entry = self.directory / "v1" / f"{key[0]}-{hashlib.sha256(json.dumps(key).encode()).hexdigest()}"

        def provide() -> Path:
            if entry.is_file() and not (can_change and self._fetch):
                return entry
            if not self._fetch:
                raise NotRenderedError(f"The {description} is not in the cache.", FETCH_REMEDY)
            self._progress(f"Fetching the {description}")
            try:
                entry.parent.mkdir(parents=True, exist_ok=True)
                with tempfile.TemporaryDirectory(prefix="download-", dir=self.directory) as directory:
                    file = download(Path(directory))
                    check_size(file.stat().st_size, f"The {description}")
                    with file.open("rb") as written:
                        os.fsync(written.fileno())
                    file.replace(entry)
            except OSError as error:
                raise NotRenderedError(
                    f"The {description} could not be fetched: {error_message(str(error).encode())}",
                    "Check the address, the version, your credentials and the cache directory.",
                ) from error
            return entry

        return self._entries.get(key, provide)


def _run_online(tool: str, directory: Path, *arguments: str) -> bytes:
    """Run Helm or Git with the user's credentials. Raise OSError if it fails."""
    environment = {
        **os.environ,
        # Helm's own cache is keyed by names that a chart chooses.
        **dict.fromkeys(("HELM_CACHE_HOME", "HELM_REPOSITORY_CACHE", "HELM_CONTENT_CACHE"), str(directory)),
        "GIT_DIR": str(directory / "git"),
        "GIT_ALLOW_PROTOCOL": "https:http:ssh",
        "GIT_TERMINAL_PROMPT": "0",
        "GIT_HTTP_LOW_SPEED_LIMIT": "1",
        "GIT_HTTP_LOW_SPEED_TIME": str(_STALL_SECONDS),
    }
    result = run([find_tool(tool), *arguments], directory, environment, TIMEOUT_SECONDS)
    if result.returncode != 0:
        raise OSError(result.stderr.decode(errors="replace"))
    return result.stdout


def _pull_chart(repository: str, name: str, version: str, directory: Path) -> Path:
    helm = partial(_run_online, "helm", directory)
    destination = directory / "pulled"
    destination.mkdir()
    if repository.startswith("oci://"):
        reference = [f"{repository}/{name}@{version}"]
        if not version.startswith("sha256:"):
            reference = [f"{repository}/{name}", f"--version={version}"]
    elif alias := _configured_alias(repository, helm):
        helm("repo", "update", alias)
        reference = [f"{alias}/{name}", f"--version={version}"]
    else:
        no_repositories = f"--repository-config={directory}/none.yaml"
        reference = [name, f"--version={version}", f"--repo={repository}", no_repositories]
    try:
        helm("pull", *reference, f"--destination={destination}")
    except OSError as error:
        # Like Docker, accept a registry without TLS only on loopback.
        if not _LOOPBACK_REGISTRY.match(repository) or "HTTP response to HTTPS client" not in str(error):
            raise
        helm("pull", *reference, f"--destination={destination}", "--plain-http")
    archive = next(destination.iterdir(), destination)
    if "Chart.yaml" not in unpack_chart(archive.read_bytes(), f"The download of the chart {name}"):
        raise OSError("the archive has no Chart.yaml")
    return archive


def _configured_alias(repository: str, helm: Callable[..., bytes]) -> str:
    """Return the name under which `helm repo add` stored a URL. Helm finds credentials only by that name."""
    try:
        configured = json.loads(helm("repo", "list", "--output=json"))
    except (OSError, ValueError):
        return ""  # Helm fails if the list is empty.
    return next(
        (text(each, "name") for each in configured if text(each, "url").rstrip("/") == repository), ""
    )


def _archive_revision(url: str, ref: str, directory: Path) -> Path:
    git = partial(_run_online, "git", directory)
    git("init", "--bare", "--template=")
    # Without this, the repository's own attributes could omit or change files in the archive.
    (directory / "git/info").mkdir()
    (directory / "git/info/attributes").write_text("* -export-ignore -export-subst -filter -text -ident\n")
    git("fetch", "--quiet", "--depth=1", "--no-tags", "--", url, ref)
    git("archive", "--format=zip", "-1", "--output=files.zip", "FETCH_HEAD")
    return directory / "files.zip"


def _download(url: str, directory: Path) -> Path:
    import http.client  # These imports take 20 ms, and few runs need them.
    import urllib.request

    deadline = time.monotonic() + TIMEOUT_SECONDS
    file = directory / "file"
    try:
        with urllib.request.urlopen(url, timeout=_STALL_SECONDS) as response, file.open("wb") as output:
            while chunk := response.read1(2**16):
                output.write(chunk)
                check_size(output.tell(), without_credentials(url))
                if time.monotonic() > deadline:
                    raise TimeoutError(f"the download took more than {TIMEOUT_SECONDS} seconds")
            if response.length:
                raise ConnectionError("the server closed the connection before the end of the file")
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(error) from error
    return file
