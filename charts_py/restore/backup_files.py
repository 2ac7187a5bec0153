"""Download a backup's metadata from URLs that the Velero server signs, as the `velero` CLI does."""

from __future__ import annotations

import gzip
import json
import secrets
import shlex
import tarfile
import zlib
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import IO, Any, Final
from urllib.parse import urlsplit

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.http_request import open_url
from charts_py.kubectl import REQUEST_TIMEOUT_SECONDS
from charts_py.resources.backup.locations import velero_object
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import BackupContents, qualified_name
from charts_py.restore.polling import WaitReason, poll

_REQUEST_LABEL: Final = f"{names.API_GROUP}/request"


def read_contents(cluster: Cluster, backup: str) -> BackupContents:
    """The objects include Secrets, so they stay in memory."""
    objects = read_objects(signed_urls(cluster, "BackupContents", [backup])[backup])
    return BackupContents(objects=objects, volumes=stored_volumes(cluster, backup))


def read_objects(url: str, resources: Collection[str] = ()) -> dict[str, dict[str, Manifest]]:
    """Return the objects of these resources, or of all, in the form of `BackupContents.objects`."""
    objects: dict[str, dict[str, Manifest]] = {}
    with _download(url) as response, tarfile.open(fileobj=response, mode="r|gz") as archive:
        for member in archive:
            match member.name.split("/"):
                case ["resources", _, "namespaces", names.VELERO_NAMESPACE, _]:
                    continue
                case ["resources", resource, "namespaces", _, _] | ["resources", resource, "cluster", _]:
                    if (not resources or resource in resources) and (file := archive.extractfile(member)):
                        manifest = json.load(file)
                        objects.setdefault(resource, {})[qualified_name(manifest)] = manifest
    return objects


def stored_volumes(cluster: Cluster, backup: str) -> list[Manifest]:
    """Return Velero's record of each volume whose data it tried to back up."""
    records = read_json(signed_urls(cluster, "BackupVolumeInfos", [backup])[backup]) or []
    return [record for record in records if not record.get("skipped")]


def read_json(url: str) -> Any:
    with _download(url) as response:
        return json.loads(gzip.decompress(response.read()))


@contextmanager
def _download(url: str) -> Iterator[IO[bytes]]:
    try:
        with open_url(url, timeout=REQUEST_TIMEOUT_SECONDS) as response:
            yield response
    except (OSError, EOFError, ValueError, tarfile.TarError, zlib.error) as error:
        # The query string is a credential.
        address = urlsplit(url)._replace(query="").geturl()
        raise RestoreError(
            f"cannot read {address}: {error}. Check that this computer can reach the bucket"
        ) from None


def signed_urls(cluster: Cluster, kind: str, backups: Sequence[str]) -> dict[str, str]:
    """Return the URL of one file of each backup. Velero deletes the requests when they expire."""
    batch = secrets.token_hex(6)
    for position, backup in enumerate(backups):
        name, spec = f"novacron-{batch}-{position}", {"target": {"kind": kind, "name": backup}}
        cluster.create_object(
            velero_object("DownloadRequest", name, labels={_REQUEST_LABEL: batch}, spec=spec)
        )
    urls: dict[str, str] = {}

    def obstacle() -> WaitReason | None:
        for request in cluster.items(
            "downloadrequests.velero.io", names.VELERO_NAMESPACE, f"{_REQUEST_LABEL}={batch}"
        ):
            if url := text(request, "status", "downloadURL"):
                urls[request["spec"]["target"]["name"]] = url
        if len(urls) == len(backups):
            return None
        return WaitReason(
            "Velero has not answered the request for the backups' files",
            "its server is probably not running or not responding. Check it with "
            f"`kubectl --context {shlex.quote(cluster.context)} "
            f"-n {names.VELERO_NAMESPACE} get deployments,pods`",
        )

    poll(cluster, obstacle)
    return urls
