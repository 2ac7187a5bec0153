"""Download a chart, a Git revision or a file into an empty directory. Only this module uses the network.

Each function returns the file that it wrote, and raises OSError if the download fails.
"""

from __future__ import annotations

import base64
import json
import os
import re
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

from charts_py.contract.accessors import text
from charts_py.renderers.parallel import call_cancellably
from charts_py.renderers.process import find_tool, run
from charts_py.renderers.tree import check_size, unpack_chart
lazy from charts_py.contract.program.http_request import open_url

TIMEOUT_SECONDS: Final = 300
_STALL_SECONDS: Final = 30
_COMMIT_PREFIX: Final = re.compile(r"[0-9a-fA-F]{7,40}")
_LOOPBACK_REGISTRY: Final = re.compile(r"oci://(localhost|127(\.\d+){3}|\[::1\])(:\d+)?(/|$)")


def _run_online(tool: str, directory: Path, *arguments: str) -> bytes:
    """Run Helm or Git with the user's credentials. Raise OSError if it fails."""
    environment = {
        **os.environ,
        # Helm's own cache is keyed by names that a chart chooses.
        **dict.fromkeys(("HELM_CACHE_HOME", "HELM_REPOSITORY_CACHE", "HELM_CONTENT_CACHE"), str(directory)),
        "TMPDIR": str(directory),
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


def pull_chart(repository: str, name: str, version: str, directory: Path) -> Path:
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
    except OSError, ValueError:
        return ""  # Helm fails if the list is empty.
    return next(
        (text(each, "name") for each in configured if text(each, "url").rstrip("/") == repository), ""
    )


def archive_revision(url: str, ref: str, directory: Path) -> Path:
    git = partial(_run_online, "git", directory)
    git("init", "--bare", "--template=")
    # Without this, the repository's own attributes could omit or change files in the archive.
    (directory / "git/info").mkdir()
    (directory / "git/info/attributes").write_text("* -export-ignore -export-subst -filter -text -ident\n")

    try:
        git("fetch", "--quiet", "--depth=1", "--no-tags", "--", url, ref)
        revision = "FETCH_HEAD"
    except OSError:
        if not _COMMIT_PREFIX.fullmatch(ref):
            raise
        # No server resolves an abbreviated commit, and some send only the commits of branches and tags.
        git("fetch", "--quiet", "--tags", "--no-auto-gc", "--", url, "+refs/heads/*:refs/remotes/origin/*")
        revision = ref

    git("archive", "--format=zip", "-1", "--output=files.zip", revision)
    return directory / "files.zip"


def download_file(url: str, directory: Path) -> Path:
    try:
        content = call_cancellably(partial(_read_url, url))
    except ValueError as error:
        raise OSError("the URL is not valid") from error  # The error can quote a part of a password.

    file = directory / "file"
    file.write_bytes(content)
    return file


def _read_url(url: str) -> bytearray:
    # Helm accepts a login in the URL, which urllib would take for a part of the host.
    parts = urlsplit(url)
    login, _, host = parts.netloc.rpartition("@")
    credentials = unquote(f"{parts.username}:{parts.password or ''}").encode()
    authorization = f"Basic {base64.b64encode(credentials).decode()}" if login else None
    address = parts._replace(netloc=host).geturl()

    deadline = time.monotonic() + TIMEOUT_SECONDS
    content = bytearray()
    with open_url(address, timeout=_STALL_SECONDS, authorization=authorization) as response:
        while chunk := response.read1(2**16):
            content += chunk
            check_size(len(content), url)
            if time.monotonic() > deadline:
                raise TimeoutError(f"the download took more than {TIMEOUT_SECONDS} seconds")
        if response.length:
            raise ConnectionError("the server closed the connection before the end of the file")
    return content
