"""One cluster's API server: reads, watches and writes, each in bounded time.

The client is aiohttp's. The clients that know Kubernetes each miss something that a watch needs, so each
would need the same loop around it.
"""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Iterable, Mapping, Sequence
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, TypeVar

import aiohttp

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.process.clocks import Clocks

if TYPE_CHECKING:
    from dwcp_runtime.operator.delivery.remote_cluster import RemoteServer
    from dwcp_runtime.process.api_server import ApiServer

FIELD_MANAGER: Final = names.OPERATOR
"""Under which name the API server keeps what the operator has written."""

REQUEST_TIMEOUT_SECONDS: Final = 10.0
WATCH_SILENCE_TIMEOUT_SECONDS: Final = 75.0
"""How long a watch may say nothing. The API server sends a bookmark every minute."""

KEEPALIVE_SECONDS: Final = 15.0
MAX_CONCURRENT_REQUESTS: Final = 2
"""Requests to one cluster that run side by side. Each needs a connection, which is most of the work."""

MAX_RETRY_AFTER_SECONDS: Final = 60.0
READ_BUFFER_BYTES: Final = 1 << 21
"""Of a watch's line, which holds a whole object. aiohttp takes twice as much."""

_JSON: Final = "application/json"
_MERGE_PATCH: Final = "application/merge-patch+json"
_APPLY_PATCH: Final = "application/apply-patch+yaml"
_METADATA_LIST: Final = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
_DISCOVERY: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"
_METADATA: Final = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"

_CLOCK_NAME: Final = "the Kubernetes API server"

_UNUSED_RESOURCE_VERSION: Final = "1"
"""That of no object: the storage counts on from there before it holds the first."""

T = TypeVar("T")


class KubeError(Exception):
    """The API server refused, or didn't answer."""

    def __init__(
        self,
        message: str,
        *,
        status: int | None = None,
        reason: str = "",
        causes: Sequence[Mapping[str, str]] = (),
    ) -> None:
        super().__init__(message)
        self.status = status
        """HTTP's; None without an answer."""
        self.reason = reason
        """The API server's own word, such as `AlreadyExists`. Status 409 has several."""
        self.causes = causes
        """For each field that is refused: `field`, `reason` and `message`."""

    @property
    def is_transient(self) -> bool:
        """Whether the API server is only away or busy, so that the same request may be answered later."""
        return self.status is None or self.status == HTTPStatus.TOO_MANY_REQUESTS or self.status >= 500

    @property
    def is_conflict(self) -> bool:
        """Whether somebody else was quicker. Who looks at what there is now needs no word of it."""
        replaced = self.status == HTTPStatus.UNPROCESSABLE_ENTITY and any(
            each.get("field") == "metadata.uid" for each in self.causes
        )
        return self.status == HTTPStatus.CONFLICT or replaced

    @property
    def has_field_conflicts(self) -> bool:
        """Whether others have written fields of the object otherwise. `causes` names them."""
        return any(each.get("reason") == "FieldManagerConflict" for each in self.causes)


async def retry_transient(call: Callable[[], Awaitable[T]], *, interval: float) -> T:
    """What a call gives, which is repeated while the API server is away or busy. The caller limits the
    time. A call without an answer may have taken effect: a `create` that is repeated then gets status 409."""
    while True:
        try:
            return await call()
        except KubeError as error:
            if not error.is_transient:
                raise
        await asyncio.sleep(interval)


async def run_concurrently(
    calls: Iterable[Callable[[], Awaitable[T]]], limit: int = MAX_CONCURRENT_REQUESTS
) -> list[T]:
    """All are done, also when one of them fails, unless the cluster doesn't answer. The first error is raised
    then."""
    slots = asyncio.Semaphore(limit)
    connection_errors: list[KubeError] = []

    async def run_one(call: Callable[[], Awaitable[T]]) -> T:
        async with slots:
            if connection_errors:
                raise connection_errors[0]
            try:
                return await call()
            except KubeError as error:
                if error.status is None:
                    connection_errors.append(error)
                raise

    results = await asyncio.gather(*(run_one(each) for each in calls), return_exceptions=True)
    for each in results:
        if isinstance(each, BaseException):
            raise each
    return [each for each in results if not isinstance(each, BaseException)]


class KubeClient:
    """The API server, as one program of the cluster sees it. Belongs to one event loop. Close it."""

    def __init__(
        self,
        server: ApiServer | RemoteServer,
        *,
        field_manager: str = FIELD_MANAGER,
        silence_seconds: float = WATCH_SILENCE_TIMEOUT_SECONDS,
        keepalive_seconds: float = KEEPALIVE_SECONDS,
    ) -> None:
        self.server = server
        self.field_manager = field_manager
        self.writes: dict[str, int] = {}
        """How many writes the API server took, by the plural of the kind."""
        self.clocks = Clocks("the operator")
        self._silence_seconds = silence_seconds
        self._keepalive_seconds = keepalive_seconds
        self._session: aiohttp.ClientSession | None = None
        self._cached_tls: tuple[Hashable, ssl.SSLContext] | None = None
        self._not_before = float("-inf")

    def now(self) -> float:
        """What time the API server has, which dates objects, in seconds since 1970."""
        return self.clocks.time_of(_CLOCK_NAME)

    async def discover(self) -> Manifest:
        """The groups that there are, with their kinds where the API server can tell them at once."""
        return await self._send("GET", "/apis", accept=_DISCOVERY)

    async def get(self, path: str, query: Mapping[str, str] | None = None) -> Manifest:
        return await self._send("GET", path, query=query)

    async def pages(
        self, path: str, query: Mapping[str, str], *, metadata_only: bool = False
    ) -> AsyncIterator[Manifest]:
        """A list, at most 500 objects at a time. heads: the metadata alone of each."""
        params = {**query, "limit": "500"}
        while True:
            page = await self._send(
                "GET", path, query=params, accept=_METADATA_LIST if metadata_only else _JSON
            )
            yield page
            if not (continue_token := page["metadata"].get("continue")):
                return
            params["continue"] = continue_token

    async def find(self, path: str, *, metadata_only: bool = False) -> Manifest | None:
        """One object, or the metadata alone of it; None if there is none."""
        try:
            return await self._send("GET", path, accept=_METADATA if metadata_only else _JSON)
        except KubeError as error:
            if error.status == 404:
                return None
            raise

    async def create(self, path: str, body: Manifest) -> Manifest:
        """Make an object in the list `path`. Status 409 if there is one of this name."""
        return await self._send("POST", path, body=body, query={"fieldManager": self.field_manager})

    async def replace(self, path: str, body: Manifest) -> Manifest:
        """Put an object in the place of the version that it names. Status 409 if there is a newer one."""
        return await self._send("PUT", path, body=body, query={"fieldManager": self.field_manager})

    async def call(self, path: str, body: Manifest) -> None:
        """Invoke an action subresource of an aggregated API, such as KubeVirt's `freeze`.

        These routes declare no response type, so go-restful answers 406 unless the client accepts `*/*`.
        """
        await self._send("PUT", path, body=body, accept=f"{_JSON}, */*")

    async def merge(self, path: str, body: Manifest, *, version: str) -> Manifest:
        """Change some fields of the object's version `version`. Status 409 if there is a newer one: then it
        was decided on something that is no longer so."""
        metadata = {**body.get("metadata", {}), "resourceVersion": version}
        query = {"fieldManager": self.field_manager}
        return await self._send(
            "PATCH", path, body={**body, "metadata": metadata}, query=query, content_type=_MERGE_PATCH
        )

    async def apply(self, path: str, body: Manifest, *, force: bool = True) -> Manifest:
        """Server-side apply: the fields in `body` are the operator's from now on, all others aren't. force:
        also those that somebody else has written otherwise. Without it, status 409 names them in `causes`."""
        query = {"fieldManager": self.field_manager, "force": str(force).lower()}
        return await self._send("PATCH", path, body=body, query=query, content_type=_APPLY_PATCH)

    async def apply_to(self, path: str, body: Manifest, uid: str | None, *, force: bool = False) -> Manifest:
        """The same for the object that has this UID; None: for one that isn't there yet. Status 409 or 422 if
        there is another one of the name, which stays as it is."""
        precondition = {"resourceVersion": _UNUSED_RESOURCE_VERSION} if uid is None else {"uid": uid}
        return await self.apply(path, {**body, "metadata": {**body["metadata"], **precondition}}, force=force)

    async def delete(self, path: str, metadata: Mapping[str, Any]) -> bool:
        """Delete the object with the `uid` in `known`, and with its `resourceVersion` only as it was then.
        False if there is another one now: then that must be looked at first."""
        body = {
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "propagationPolicy": "Background",
            "preconditions": {"uid": metadata["uid"]}
            | {key: metadata[key] for key in ("resourceVersion",) if key in metadata},
        }
        try:
            await self._send("DELETE", path, body=body)
        except KubeError as error:
            if error.is_conflict:
                return False
            if error.status != 404:
                raise
        return True

    async def delete_by_label(self, path: str, label: str, value: str) -> None:
        """Delete all objects of a list that have a label which nobody else gives."""
        await self._send("DELETE", path, query={"labelSelector": f"{label}={value}"})

    async def watch(self, path: str, query: Mapping[str, str], version: str) -> AsyncIterator[Manifest]:
        """The events after `version`, until the API server ends the watch. KubeError with status 410 if it no
        longer knows what came after `version`, and without a status if it has said nothing for too long."""
        await self._wait_for_retry_after()
        params = {**query, "watch": "true", "allowWatchBookmarks": "true", "resourceVersion": version}
        timeout = aiohttp.ClientTimeout(
            total=None, sock_connect=REQUEST_TIMEOUT_SECONDS, sock_read=self._silence_seconds
        )
        try:
            async with self._request("GET", path, params, timeout, {"Accept": _JSON}) as response:
                if response.status != 200:
                    raise self._error_from_response("GET", path, response, await response.read())
                while line := await response.content.readline():
                    event = json.loads(line)
                    if event.get("type") == "ERROR":
                        status = event.get("object") or {}
                        raise KubeError(
                            f"the watch on {path} was closed: {_status_message(status)}",
                            status=status.get("code"),
                        )
                    yield event
        except (aiohttp.ClientError, OSError, ValueError, TimeoutError) as error:
            raise _connection_error(f"the watch on {path} was interrupted", error) from error

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = self._cached_tls = None

    async def _send(
        self,
        method: str,
        path: str,
        *,
        body: Manifest | None = None,
        query: Mapping[str, str] | None = None,
        content_type: str = _JSON,
        accept: str = _JSON,
    ) -> Manifest:
        await self._wait_for_retry_after()
        timeout = aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_SECONDS)
        headers = {"Accept": accept, **({} if body is None else {"Content-Type": content_type})}
        data = None if body is None else json.dumps(body).encode()
        try:
            async with self._request(method, path, query or {}, timeout, headers, data) as response:
                self.clocks.observe(_CLOCK_NAME, response.headers)
                content = await response.read()
                if response.status >= 300:
                    raise self._error_from_response(method, path, response, content)
                # KubeVirt answers a freeze with nothing.
                document = json.loads(content or b"{}")
        except (aiohttp.ClientError, OSError, ValueError, TimeoutError) as error:
            raise _connection_error(f"{method} {path} got no response", error) from error
        if method != "GET":
            kind = plural_of(path)
            self.writes[kind] = self.writes.get(kind, 0) + 1
        return dict(document)

    def _request(
        self,
        method: str,
        path: str,
        query: Mapping[str, str],
        timeout: aiohttp.ClientTimeout,
        headers: dict[str, str],
        data: bytes | None = None,
    ) -> Any:
        if self._session is None:
            connector = aiohttp.TCPConnector(keepalive_timeout=self._keepalive_seconds)
            self._session = aiohttp.ClientSession(connector=connector, read_bufsize=READ_BUFFER_BYTES)
        if (token := self.server.token()) is not None:
            headers["Authorization"] = f"Bearer {token}"
        return self._session.request(
            method,
            self.server.url + path,
            params=query,
            data=data,
            headers=headers,
            timeout=timeout,
            ssl=self._tls_context(),
        )

    def _tls_context(self) -> ssl.SSLContext | bool:
        if not self.server.url.startswith("https"):
            return True
        state = self.server.state()
        if self._cached_tls is None or self._cached_tls[0] != state:
            self._cached_tls = state, self.server.context()
        return self._cached_tls[1]

    async def _wait_for_retry_after(self) -> None:
        """What the API server has asked for holds for everything that is sent to it."""
        while (remaining := self._not_before - asyncio.get_running_loop().time()) > 0:
            await asyncio.sleep(remaining)

    def _error_from_response(
        self, method: str, path: str, response: aiohttp.ClientResponse, content: bytes
    ) -> KubeError:
        retry_after = response.headers.get("Retry-After", "")
        if response.status in (429, 503) and retry_after.isdigit():
            wait = min(float(retry_after), MAX_RETRY_AFTER_SECONDS)
            self._not_before = max(self._not_before, asyncio.get_running_loop().time() + wait)
        try:
            document = json.loads(content)
        except ValueError:
            document = None
        status: dict[str, Any] = (
            document if isinstance(document, dict) else {"message": response.reason or ""}
        )
        return KubeError(
            f"{method} {path}: {response.status} {_status_message(status)}".rstrip(),
            status=response.status,
            reason=str(status.get("reason") or ""),
            causes=(status.get("details") or {}).get("causes") or (),
        )


def plural_of(path: str) -> str:
    """The plural of the kind that a path speaks of."""
    _, root, *parts = path.split("/")
    segments = parts[1:] if root == "api" else parts[2:]
    return segments[2] if segments[0] == "namespaces" and len(segments) > 2 else segments[0]


def _status_message(status: Any) -> str:
    return str(status.get("message") or status.get("reason") or "") if isinstance(status, dict) else ""


def _connection_error(description: str, error: BaseException) -> KubeError:
    return KubeError(f"{description}: {str(error) or type(error).__name__}")
