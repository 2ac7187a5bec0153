"""An HTTP client for individual pods: the consensus agents and the region's replica store."""

from __future__ import annotations

import asyncio
import base64
import json
import ssl
from collections.abc import Awaitable, Callable, Collection
from http import HTTPStatus
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import aiohttp

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.ports import Port
from charts_py.contract.manifest import Manifest
from dwcp_runtime.consensus_client.status import ClusterStatus, read_status
from dwcp_runtime.operator.kube.client import KubeClient, RequestError
from dwcp_runtime.operator.kube.kind import SECRETS
from dwcp_runtime.process import tls_context
from dwcp_runtime.process.tls_context import TlsFilesError

REQUEST_TIMEOUT_SECONDS: Final = 3.0
"""A short timeout is enough, because the pods respond from memory."""

MAX_RESPONSE_BYTES: Final = 1 << 20


class PodError(RequestError):
    """A pod rejected a request or did not respond."""


class PodClient:
    """Sends requests to pods by IP address. Call `close` when done.

    `load_tls_context` provides the TLS context for members that require a client certificate.
    """

    def __init__(self, load_tls_context: Callable[[], Awaitable[ssl.SSLContext]]) -> None:
        self._load_tls_context = load_tls_context
        self._session: aiohttp.ClientSession | None = None

    async def reports(self, pods: Collection[Manifest]) -> tuple[ClusterStatus, ...]:
        """Return the status from each consensus agent that responds, sorted by name."""
        results = await asyncio.gather(*(self._report(pod) for pod in pods))
        return tuple(sorted((report for report in results if report), key=lambda report: report.name))

    async def set_desired_voters(self, pod: Manifest, voters: int) -> None:
        """Set the etcd cluster's desired number of voters through one member's agent.

        Raises:
            PodError: The agent rejected the change or did not respond.
        """
        body, endpoint = json.dumps({"voters": voters}).encode(), _member_address(pod)
        status, content = await self._request("POST", endpoint, http_paths.CONSENSUS_MEMBERS, body)
        if status == HTTPStatus.FORBIDDEN:
            # TLS is only the second attempt, because members in a service mesh accept plain HTTP and do not
            # speak TLS on this port.
            context = await self._load_tls_context()
            status, content = await self._request(
                "POST", endpoint, http_paths.CONSENSUS_MEMBERS, body, context
            )
        if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            # A sidecar can send this after the member made the change. The next status shows the outcome.
            raise PodError(
                f"{pod['metadata']['name']} did not confirm the change to {voters} voters: {status} "
                f"{content[:400]!r}"
            )
        if status >= 300:
            raise PodError(
                f"{pod['metadata']['name']} rejected the change to {voters} voters: {status} "
                f"{content[:400]!r}"
            )

    async def links(self, store: Manifest) -> bytes:
        """Return the replica store's report on its links to other regions.

        Raises:
            PodError: The replica store returned an error or did not respond.
        """
        endpoint = pod_address(store, names.DWCP_STORE, ports.DWCP_ADMIN)
        status, content = await self._request("GET", endpoint, http_paths.DWCP_LINKS)
        if status != HTTPStatus.OK:
            raise PodError(f"the replica store returned status {status}")
        return content

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()

    async def _report(self, pod: Manifest) -> ClusterStatus | None:
        try:
            status, document = await self._request("GET", _member_address(pod), http_paths.CONSENSUS_STATUS)
            return read_status(document) if status == HTTPStatus.OK else None
        except (PodError, ValueError):
            return None

    async def _request(
        self,
        method: str,
        endpoint: tuple[str, str],
        path: str,
        body: bytes | None = None,
        context: ssl.SSLContext | None = None,
    ) -> tuple[int, bytes]:
        if self._session is None:
            self._session = aiohttp.ClientSession(
                timeout=aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_SECONDS)
            )
        address, host_header = endpoint
        name = host_header.partition(".")[0]
        try:
            async with self._session.request(
                method,
                f"{'http' if context is None else 'https'}://{address}{path}",
                data=body,
                headers={"Host": host_header},
                allow_redirects=False,
                ssl=True if context is None else context,
            ) as response:
                document = bytearray()
                async for chunk in response.content.iter_any():
                    document += chunk
                    if len(document) > MAX_RESPONSE_BYTES:
                        raise PodError(f"the response from {name} is larger than {MAX_RESPONSE_BYTES} bytes")
                return response.status, bytes(document)
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            raise PodError(f"{name} is not responding: {str(error) or type(error).__name__}") from error


def _member_address(pod: Manifest) -> tuple[str, str]:
    return pod_address(pod, names.CONSENSUS_HEADLESS, ports.CONSENSUS_HTTP)


def pod_address(pod: Manifest, service: str, port: Port) -> tuple[str, str]:
    """Return the `address:port` for the URL and the value of the `Host` header.

    The URL uses the IP address, because the DNS name may still resolve to the pod's predecessor. A service
    mesh routes by the `Host` header.

    Args:
        service: The name of the pod's headless Service.

    Raises:
        PodError: The pod has no IP address yet.
    """
    name, address = pod["metadata"]["name"], (pod.get("status") or {}).get("podIP")
    if not address:
        raise PodError(f"{name} has no IP address yet")
    host = f"[{address}]" if ":" in address else address
    return f"{host}:{port.number}", f"{name}.{service}.{names.NAMESPACE}.svc:{port.number}"


async def member_tls_context(kube: KubeClient) -> ssl.SSLContext:
    """Return a TLS context with the members' own certificate, which authorizes membership changes.

    The certificate is read on demand and is not cached.

    Raises:
        KubeError: The Secret could not be read.
        PodError: The Secret has no usable certificate.
    """
    name = names.tls_secret(names.CONSENSUS)
    data = (await kube.get(SECRETS.object_path(name))).get("data") or {}
    # OpenSSL loads private keys only from files.
    with TemporaryDirectory() as directory:
        for file in (tls_context.CERTIFICATE, tls_context.KEY, tls_context.CA_BUNDLE):
            (Path(directory) / file).write_bytes(base64.b64decode(data.get(file) or ""))
        try:
            return tls_context.load(Path(directory)).client
        except TlsFilesError as error:
            raise PodError(
                f"the members require a client certificate, but the Secret {name} has no usable one: {error}"
            ) from error
