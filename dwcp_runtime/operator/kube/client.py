"""An async client for one Kubernetes API server, with timeouts on all reads, watches and writes.

It is built directly on aiohttp. Each existing Kubernetes client library lacks something that a reliable watch
needs, so it would require the same loop around it.
"""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Iterable, Mapping, Sequence
from http import HTTPStatus
from typing import Any, Final, Protocol

import aiohttp

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.process.clocks import Clocks

FIELD_MANAGER: Final = names.OPERATOR
"""The field manager under which the API server records the operator's writes."""

REQUEST_TIMEOUT_SECONDS: Final = 10.0
WATCH_SILENCE_TIMEOUT_SECONDS: Final = 75.0
"""A watch that receives nothing for this long is restarted. The API server sends a bookmark every minute."""

KEEPALIVE_SECONDS: Final = 15.0
MAX_CONCURRENT_REQUESTS: Final = 2
"""The default limit per cluster. Each concurrent request needs its own connection, which is most of its
cost.
"""

MAX_LOG_BYTES: Final = 8 << 20

MAX_RETRY_AFTER_SECONDS: Final = 60.0
READ_BUFFER_BYTES: Final = 1 << 21
"""Limits the length of a line in a watch, which holds a whole object. aiohttp accepts lines of twice this
size.
"""

_JSON: Final = "application/json"
_MERGE_PATCH: Final = "application/merge-patch+json"
_APPLY_PATCH: Final = "application/apply-patch+yaml"
_METADATA_LIST: Final = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
_DISCOVERY: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"
_METADATA: Final = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"

_EVICTION: Final = "/eviction"

_CLOCK_NAME: Final = "the Kubernetes API server"

_UNUSED_RESOURCE_VERSION: Final = "1"
"""No object has this resourceVersion, because the storage's counter is past it before the first object is
stored.
"""


class KubeServer(Protocol):
    """The address and credentials of an API server, either the pod's own or a remote cluster's."""

    @property
    def url(self) -> str:
        """The base URL, without a trailing slash."""

    def token(self) -> str | None:
        """Return the bearer token, or None if the client authenticates with a certificate."""

    def state(self) -> Hashable:
        """Return a value that changes whenever the result of `context` would change."""

    def context(self) -> ssl.SSLContext:
        """Return the TLS context for connections to the server."""


class RequestError(Exception):
    """A server rejected a request or did not respond. `WorkQueue` logs any other error as a bug."""


class KubeError(RequestError):
    """The API server rejected a request or did not respond."""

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
        """The HTTP status code, or None if there was no response."""
        self.reason = reason
        """The API server's reason, such as `AlreadyExists`. It distinguishes the different causes of status
        409.
        """
        self.causes = causes
        """The `field`, `reason` and `message` of each rejected field."""

    @property
    def is_transient(self) -> bool:
        """Return whether the API server is unavailable or overloaded, so that a retry may succeed."""
        return self.status is None or self.status == HTTPStatus.TOO_MANY_REQUESTS or self.status >= 500

    @property
    def is_conflict(self) -> bool:
        """Return whether another client changed or replaced the object first.

        A caller that reads the object again does not need to report such an error.
        """
        replaced = self.status == HTTPStatus.UNPROCESSABLE_ENTITY and any(
            each.get("field") == "metadata.uid" for each in self.causes
        )
        return self.status == HTTPStatus.CONFLICT or replaced

    @property
    def has_field_conflicts(self) -> bool:
        """Return whether other field managers have set different values. `causes` lists the fields."""
        return any(each.get("reason") == "FieldManagerConflict" for each in self.causes)


async def retry_transient[T](call: Callable[[], Awaitable[T]], *, interval: float) -> T:
    """Return the result of `call`, retrying every `interval` seconds after a transient error.

    The caller must set a timeout. A request without a response may still have taken effect, in which case a
    repeated `create` fails with status 409.
    """
    while True:
        try:
            return await call()
        except KubeError as error:
            if not error.is_transient:
                raise
        await asyncio.sleep(interval)


async def run_concurrently[T](
    calls: Iterable[Callable[[], Awaitable[T]]], limit: int = MAX_CONCURRENT_REQUESTS
) -> list[T]:
    """Run at most `limit` calls at a time and return their results in order.

    If a call fails, the others still run, and the first error is raised at the end. If the cluster does not
    respond, the calls that have not started are skipped.
    """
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
    """A client for one API server. Use it from a single event loop, and call `close` when done.

    Requests raise `KubeError` if the API server rejects them or does not respond.
    """

    def __init__(
        self,
        server: KubeServer,
        *,
        field_manager: str = FIELD_MANAGER,
        silence_seconds: float = WATCH_SILENCE_TIMEOUT_SECONDS,
        keepalive_seconds: float = KEEPALIVE_SECONDS,
    ) -> None:
        self.server = server
        self.field_manager = field_manager
        self.writes: dict[str, int] = {}
        """The number of successful writes, by the plural name of the kind."""
        self.clocks = Clocks("the operator")
        self._silence_seconds = silence_seconds
        self._keepalive_seconds = keepalive_seconds
        self._session: aiohttp.ClientSession | None = None
        self._cached_tls: tuple[Hashable, ssl.SSLContext] | None = None
        self._not_before = float("-inf")

    def now(self) -> float:
        """Return the time of the API server's clock, which timestamps objects, as a Unix timestamp."""
        return self.clocks.time_of(_CLOCK_NAME)

    async def discover(self) -> Manifest:
        """Return the API groups, including their kinds if the API server supports aggregated discovery."""
        return await self._send("GET", "/apis", accept=_DISCOVERY)

    async def get(self, path: str, query: Mapping[str, str] | None = None) -> Manifest:
        return await self._send("GET", path, query=query)

    async def pages(
        self, path: str, query: Mapping[str, str], *, metadata_only: bool = False
    ) -> AsyncIterator[Manifest]:
        """List a collection in pages of at most 500 objects."""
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
        """Return one object, or None if it does not exist."""
        try:
            return await self._send("GET", path, accept=_METADATA if metadata_only else _JSON)
        except KubeError as error:
            if error.status == 404:
                return None
            raise

    async def read_log(self, path: str, container: str, *, lines: int) -> list[bytes]:
        """Return the last lines of a container's log. A crashed container returns those of its last run."""
        query = {"container": container, "tailLines": str(lines), "limitBytes": str(MAX_LOG_BYTES)}
        return await self._exchange("GET", path, bytes.splitlines, query=query, accept="*/*")

    async def create(self, path: str, body: Manifest) -> Manifest:
        """Create an object in the collection `path`. This fails with status 409 if the name is taken."""
        return await self._send("POST", path, body=body, query={"fieldManager": self.field_manager})

    async def replace(self, path: str, body: Manifest) -> Manifest:
        """Replace an object. This fails with status 409 if the resourceVersion in `body` is out of date."""
        return await self._send("PUT", path, body=body, query={"fieldManager": self.field_manager})

    async def call(self, path: str, body: Manifest) -> None:
        """Invoke an action subresource of an aggregated API, such as KubeVirt's `freeze`.

        These routes declare no response type, so go-restful answers 406 unless the client accepts `*/*`.
        """
        await self._send("PUT", path, body=body, accept=f"{_JSON}, */*")

    async def merge(self, path: str, body: Manifest, *, version: str) -> Manifest:
        """Send a JSON merge patch that is conditional on the resourceVersion `version`.

        This fails with status 409 if the object has changed, because the patch was then based on stale state.
        """
        metadata = {**body.get("metadata", {}), "resourceVersion": version}
        query = {"fieldManager": self.field_manager}
        return await self._send(
            "PATCH", path, body={**body, "metadata": metadata}, query=query, content_type=_MERGE_PATCH
        )

    async def apply(self, path: str, body: Manifest, *, force: bool = True) -> Manifest:
        """Use server-side apply, after which our field manager owns exactly the fields in `body`.

        Args:
            force: Take over fields that other managers have set to different values. Otherwise, the request
                fails with status 409 and lists them in `causes`.
        """
        query = {"fieldManager": self.field_manager, "force": str(force).lower()}
        return await self._send("PATCH", path, body=body, query=query, content_type=_APPLY_PATCH)

    async def apply_to(self, path: str, body: Manifest, uid: str | None, *, force: bool = False) -> Manifest:
        """Apply `body` only to the object with this UID or, if `uid` is None, only as a new object.

        If a different object has the name, it is left unchanged and the request fails with status 409 or 422.
        """
        precondition = {"resourceVersion": _UNUSED_RESOURCE_VERSION} if uid is None else {"uid": uid}
        return await self.apply(path, {**body, "metadata": {**body["metadata"], **precondition}}, force=force)

    async def delete(self, path: str, metadata: Mapping[str, Any]) -> bool:
        """Delete an object if it still has the `uid` and, if given, the `resourceVersion` in `metadata`.

        Return True if the object was deleted or did not exist. Return False if it has changed or was
        replaced, in which case the caller must read it again.
        """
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

    async def evict(self, path: str, metadata: Mapping[str, Any]) -> None:
        """Evict the pod with the `uid` in `metadata`. A disruption budget refuses with status 429."""
        body = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": metadata["name"]},
            "deleteOptions": {"preconditions": {"uid": metadata["uid"]}},
        }
        await self._send("POST", path + _EVICTION, body=body)

    async def delete_by_label(self, path: str, label: str, value: str) -> None:
        """Delete all objects in a collection that have the label.

        Use only labels that no other client sets.
        """
        await self._send("DELETE", path, query={"labelSelector": f"{label}={value}"})

    async def watch(self, path: str, query: Mapping[str, str], version: str) -> AsyncIterator[Manifest]:
        """Yield the events after the resourceVersion `version` until the API server closes the watch.

        Raises:
            KubeError: With status 410 if `version` is too old, or without a status if the watch was silent
                for too long.
        """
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

    async def _send(self, method: str, path: str, **request: Any) -> Manifest:
        # KubeVirt's response to a freeze has an empty body.
        return dict(
            await self._exchange(method, path, lambda content: json.loads(content or b"{}"), **request)
        )

    async def _exchange[T](
        self,
        method: str,
        path: str,
        parse: Callable[[bytes], T],
        *,
        body: Manifest | None = None,
        query: Mapping[str, str] | None = None,
        content_type: str = _JSON,
        accept: str = _JSON,
    ) -> T:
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
                document = parse(content)
        except (aiohttp.ClientError, OSError, ValueError, TimeoutError) as error:
            raise _connection_error(f"{method} {path} got no response", error) from error
        if method != "GET":
            kind = plural_of(path)
            self.writes[kind] = self.writes.get(kind, 0) + 1
        return document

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
        """Wait until the last `Retry-After` has passed. It applies to all requests to this API server."""
        while (remaining := self._not_before - asyncio.get_running_loop().time()) > 0:
            await asyncio.sleep(remaining)

    def _error_from_response(
        self, method: str, path: str, response: aiohttp.ClientResponse, content: bytes
    ) -> KubeError:
        retry_after = response.headers.get("Retry-After", "")
        # The delay that a disruption budget asks for must not hold up the renewal of the leader's Lease.
        if response.status in (429, 503) and retry_after.isdigit() and not path.endswith(_EVICTION):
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
    """Return the plural name of the kind that an API path refers to."""
    _, root, *parts = path.split("/")
    segments = parts[1:] if root == "api" else parts[2:]
    return segments[2] if segments[0] == "namespaces" and len(segments) > 2 else segments[0]


def _status_message(status: Any) -> str:
    return str(status.get("message") or status.get("reason") or "") if isinstance(status, dict) else ""


def _connection_error(description: str, error: BaseException) -> KubeError:
    return KubeError(f"{description}: {str(error) or type(error).__name__}")
