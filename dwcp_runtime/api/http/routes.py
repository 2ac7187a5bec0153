"""The route table of the API.

It dispatches requests to their handlers. The OpenAPI document is generated from it, using the request and
response models and their docstrings.

Parameters are never ignored. An unknown or repeated query parameter returns 400, as does a change with a
precondition header that its route does not support. Names in paths are URL-encoded.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, cached_property
from http import HTTPStatus
from typing import Any, Final

import msgspec
from aiohttp import web
from msgspec import Struct

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http import bodies
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found

Handler = Callable[..., Awaitable[web.StreamResponse]]
BINARY: Final = "application/octet-stream"

MAX_ID_BYTES: Final = 256
"""An ID in a path becomes part of an etcd key, whose length is limited."""

_PRECONDITIONS: Final = ("If-Match", "If-None-Match", "If-Unmodified-Since")
_PATH_PARAMETER: Final = re.compile(r"\\{(\w+)(:any)?\\}")


@dataclass(frozen=True, kw_only=True)
class ResponseSpec:
    """One documented response of a route: `model` as JSON, and any other `media_types`."""

    model: type[Struct] | None = None
    media_types: tuple[str, ...] = ()
    description: str = "Successful Response"


NO_CONTENT: Final = {HTTPStatus.NO_CONTENT: ResponseSpec()}


@dataclass(frozen=True, kw_only=True)
class Route:
    """A handler with its method, its path and its responses by status.

    `query`, `headers` and `body` are the models that validate those parts of a request. The handler receives
    the decoded values as keyword arguments with the same names.
    """

    method: str
    path: str
    """The path template, as in `http_paths.API_ROUTES`."""
    handler: Handler
    responses: Mapping[HTTPStatus, ResponseSpec]
    query: type[Struct] | None = None
    headers: type[Struct] | None = None
    body: type[Struct] | str | None = None
    """A string is the media type of a body that the handler reads itself."""

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        regex = _PATH_PARAMETER.sub(
            lambda match: f"(?P<{match[1]}>{'.+' if match[2] else '[^/]+'})", re.escape(self.path)
        )
        return re.compile(regex, re.DOTALL)

    async def handle(
        self, request: web.BaseRequest, path_parameters: Mapping[str, str]
    ) -> web.StreamResponse:
        """Validate the request and call the handler.

        Raises:
            HttpError: The request is invalid, or the handler refused it.
        """
        if len(path_parameters.get("id", "").encode(errors="replace")) > MAX_ID_BYTES:
            raise not_found("this ID is too long to exist", "an ID that this API returned")
        # A browser may add anything to the URL of the web UI.
        if self.path.startswith("/v1/"):
            self._refuse_ignored_input(request)
        arguments: dict[str, Any] = {}
        if self.query is not None:
            arguments["query"] = _parse_fields(dict(request.query.items()), self.query)
        if self.headers is not None:
            arguments["headers"] = _parse_fields(
                {name.lower(): value for name, value in request.headers.items()}, self.headers
            )
        if isinstance(self.body, type):
            arguments["body"] = await bodies.read_json(request, self.body)
        return await self.handler(request, **path_parameters, **arguments)

    def _refuse_ignored_input(self, request: web.BaseRequest) -> None:
        """Raise HttpError for a query parameter or a precondition that would have no effect.

        A misspelled `point` would otherwise select the latest recovery point.
        """
        supported = _field_names(self.query)
        for name in request.query:
            if name not in supported or len(request.query.getall(name)) > 1:
                problem = "given twice" if name in supported else "not supported"
                message = f"query parameter {name[:40]!r} is {problem}"
                raise bad_request(message, ", ".join(supported) or "no query parameters")
        if self.method in ("GET", "HEAD"):
            return
        for header in _PRECONDITIONS:
            if header in request.headers and header.lower() not in _field_names(self.headers):
                message = f"this request cannot be made conditional with {header}, so nothing was changed"
                raise bad_request(message, f"a request without {header}")


@cache
def _field_names(model: type[Struct] | None) -> tuple[str, ...]:
    return () if model is None else tuple(each.encode_name for each in msgspec.structs.fields(model))


def _parse_fields(values: Mapping[str, str], model: type[Struct]) -> Struct:
    try:
        return msgspec.convert(values, model, strict=False)
    except msgspec.ValidationError as error:
        raise bad_request(
            bodies.format_decode_error(error), f"the values described in {http_paths.API_SCHEMA}"
        ) from None


class Routes:
    """The routes, in the order in which they are matched."""

    def __init__(self) -> None:
        self._routes: list[Route] = []

    def __iter__(self) -> Iterator[Route]:
        return iter(self._routes)

    def add[HandlerT: Handler](
        self,
        method: str,
        path: str,
        responses: ResponseSpec | Mapping[HTTPStatus, ResponseSpec],
        *,
        head: bool = False,
        **request_models: Any,
    ) -> Callable[[HandlerT], HandlerT]:
        """Return a decorator that registers a handler.

        Args:
            responses: The responses by status. A single one stands for status 200.
            head: True if the handler also serves HEAD.
            **request_models: The `query`, `headers` and `body` of the `Route`.
        """
        assert http_paths.required_roles(re.sub(r"{.*?}", "x", path)), (
            f"{path} needs an entry in http_paths.API_ROUTES; otherwise no client can reach it"
        )
        by_status = {HTTPStatus.OK: responses} if isinstance(responses, ResponseSpec) else responses

        def register(handler: HandlerT) -> HandlerT:
            for route_method in (method, "HEAD") if head else (method,):
                self._routes.append(
                    Route(
                        method=route_method, path=path, handler=handler, responses=by_status, **request_models
                    )
                )
            return handler

        return register

    def find(self, method: str, path: str) -> tuple[Route, dict[str, str]]:
        """Return the first matching route and its path parameters, or raise HttpError with 404 or 405."""
        allowed = []
        for route in self._routes:
            if match := route.pattern.fullmatch(path):
                if route.method == method:
                    return route, match.groupdict()
                allowed.append(route.method)
        if not allowed:
            raise not_found("no such path", f"the paths in {http_paths.API_SCHEMA}")
        methods = ", ".join(dict.fromkeys(allowed))
        message = f"method {method[:20]} is not allowed for this path"
        raise HttpError(HTTPStatus.METHOD_NOT_ALLOWED, message, methods, headers={"Allow": methods})
