"""The routes of the API as a table. By it requests find their handlers, and OpenAPI's description is made of
it: of the types that handlers take and answer with, and of their texts."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from http import HTTPStatus
from typing import Any, Final, TypeVar

import msgspec
from aiohttp import web
from msgspec import Struct

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http import bodies
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found

Handler = Callable[..., Awaitable[web.StreamResponse]]
_Handler = TypeVar("_Handler", bound=Handler)
BINARY: Final = "application/octet-stream"
_FLAGS: Final = dict.fromkeys(("yes", "y", "on", "t"), "true") | dict.fromkeys(
    ("no", "n", "off", "f"), "false"
)
"""What clients write for the two as well."""

MAX_ID_BYTES: Final = 256
"""An ID in a path becomes part of an etcd key, whose length is limited."""

_PART: Final = re.compile(r"\\{(\w+)(:any)?\\}")


@dataclass(frozen=True, kw_only=True)
class Answer:
    """What a route answers: `of` as JSON, and other `kinds` of content."""

    of: type[Struct] | None = None
    kinds: tuple[str, ...] = ()
    words: str = "Successful Response"


GONE: Final = {HTTPStatus.NO_CONTENT: Answer()}


@dataclass(frozen=True, kw_only=True)
class Route:
    """`answers` are by status. What the `query`, the `headers` and the `body` say is checked by these types,
    and the handler gets it under these names."""

    method: str
    path: str
    """As in `http_paths.API_ROUTES`."""
    handler: Handler
    answers: Mapping[HTTPStatus, Answer]
    query: type[Struct] | None = None
    headers: type[Struct] | None = None
    body: type[Struct] | str | None = None
    """A text is the kind of a body that the handler reads by itself."""

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        found = _PART.sub(lambda part: f"(?P<{part[1]}>{'.+' if part[2] else '[^/]+'})", re.escape(self.path))
        return re.compile(found, re.DOTALL)

    async def asked(self, request: web.BaseRequest, parts: Mapping[str, str]) -> web.StreamResponse:
        """Raises HttpError. `parts`: those of the path."""
        if len(parts.get("id", "").encode(errors="replace")) > MAX_ID_BYTES:
            raise not_found("this ID is too long to exist", "an ID that this API returned")
        said: dict[str, Any] = {}
        if self.query is not None:
            said["query"] = _fields(dict(request.query.items()), self.query)
        if self.headers is not None:
            said["headers"] = _fields(
                {name.lower(): value for name, value in request.headers.items()}, self.headers
            )
        if isinstance(self.body, type):
            said["body"] = await bodies.read(request, self.body)
        return await self.handler(request, **parts, **said)


def _fields(said: Mapping[str, str], of: type[Struct]) -> Struct:
    flags = {each.encode_name for each in msgspec.structs.fields(of) if each.type is bool}
    plain = {key: _FLAGS.get(value.lower(), value) if key in flags else value for key, value in said.items()}
    try:
        return msgspec.convert(plain, of, strict=False)
    except msgspec.ValidationError as error:
        raise bad_request(bodies.wrong(error), f"the values described in {http_paths.API_SCHEMA}") from None


class Routes:
    def __init__(self) -> None:
        self._all: list[Route] = []

    def __iter__(self) -> Iterator[Route]:
        return iter(self._all)

    def add(
        self,
        method: str,
        path: str,
        answers: Answer | Mapping[HTTPStatus, Answer],
        *,
        head: bool = False,
        **takes: Any,
    ) -> Callable[[_Handler], _Handler]:
        """A decorator of the handler. One answer is that of 200. `head`: whether the handler knows HEAD, too.
        `takes` is what else `Route` has."""
        assert http_paths.api_rights(re.sub(r"{.*?}", "x", path)), (
            f"{path} needs a row in http_paths.API_ROUTES, or nobody gets there"
        )
        by_status = {HTTPStatus.OK: answers} if isinstance(answers, Answer) else answers

        def added(handler: _Handler) -> _Handler:
            for each in (method, "HEAD") if head else (method,):
                self._all.append(Route(method=each, path=path, handler=handler, answers=by_status, **takes))
            return handler

        return added

    def find(self, method: str, path: str) -> tuple[Route, dict[str, str]]:
        """The first one, and the parts of the path by name. Raises HttpError."""
        allowed = []
        for route in self._all:
            if found := route.pattern.fullmatch(path):
                if route.method == method:
                    return route, found.groupdict()
                allowed.append(route.method)
        if not allowed:
            raise not_found("no such path", f"the paths in {http_paths.API_SCHEMA}")
        methods = ", ".join(dict.fromkeys(allowed))
        words = f"method {method[:20]} is not allowed for this path"
        raise HttpError(HTTPStatus.METHOD_NOT_ALLOWED, words, methods, headers={"Allow": methods})
