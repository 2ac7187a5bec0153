"""All routes, and OpenAPI's description of them. Its texts are those below the fields of the classes, and of
the handlers."""

from __future__ import annotations

import ast
import inspect
import sys
from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import cache
from itertools import pairwise
from typing import Any, Final, get_args, get_type_hints

import msgspec
from aiohttp import web

from charts_py.contract.access import http_paths
from charts_py.contract.processes.commands import RUNTIME
from dwcp_runtime.api.auth.guard import UNTIL
from dwcp_runtime.api.http.bodies import TEXT, Forms, to_json
from dwcp_runtime.api.http.problem import JSON, Problem
from dwcp_runtime.api.http.routes import Answer, Route, Routes
from dwcp_runtime.api.models.region_status import RegionNow
from dwcp_runtime.api.replica_store import Store
from dwcp_runtime.api.replication import image_routes, replication_routes
from dwcp_runtime.api.replication.job_store import ReplicationStore
from dwcp_runtime.api.serving import web_ui
from dwcp_runtime.api.vms import vm_routes

VERSION: Final = "1"
"""Of the API, not of the program: it grows and breaks nothing."""

_SCHEMA: Final = "#/components/schemas/"
_REFUSALS: Final = {
    "401": Answer(of=Problem, words="The token is missing, unknown or expired"),
    "403": Answer(of=Problem, words="The token's role does not allow this request"),
    "default": Answer(of=Problem, words="The request failed"),
}
_SCHEME: Final = {
    "type": "http",
    "scheme": "bearer",
    "description": (
        f"A token created with `{RUNTIME} api token`. You can also send it as the password of HTTP Basic "
        f"authentication. If the token expires, the `{UNTIL}` header of each response contains its last "
        "valid day."
    ),
}
_BYTES: Final = {"type": "string", "format": "binary"}


def application(
    region: Callable[[], Awaitable[Forms]],
    store: Store,
    orders: ReplicationStore,
    *,
    name: str,
    signs_on: bool = False,
) -> Routes:
    """`region` tells how the region is, `store` has its images and the copies of machines, `orders` keeps
    what is asked for, and the region is called `name`. `signs_on`: a proxy may say who people are."""
    routes = Routes()

    @routes.add("GET", http_paths.API_REGION, Answer(of=RegionNow, kinds=(TEXT,)))
    async def region_now(request: web.BaseRequest) -> web.Response:
        """Get the status of the region. It covers consensus, agents, links and active transfers. A component
        that cannot be reached reports an error, and the others are still included."""
        return (await region()).wanted(request)

    @cache
    def described() -> bytes:
        return to_json(description(routes))

    @routes.add("GET", http_paths.API_SCHEMA, Answer(), head=True)
    async def openapi(_request: web.BaseRequest) -> web.Response:
        return web.Response(body=described(), headers={"Content-Type": JSON})

    web_ui.add(routes, signs_on=signs_on)
    image_routes.add(routes, store)
    replication_routes.add(routes, store, orders)
    vm_routes.add(routes, store, name)
    return routes


def description(routes: Iterable[Route]) -> dict[str, Any]:
    paths: dict[str, dict[str, Any]] = {}
    classes: set[type] = {Problem}
    for route in routes:
        if route.method != "HEAD" and route.path.startswith(http_paths.API_PREFIX):
            paths.setdefault(route.path.replace(":any", ""), {})[route.method.lower()] = _operation(route)
            classes.update(
                *(_classes(of) for of in (route.body, *(each.of for each in route.answers.values())))
            )
    return {
        "openapi": "3.1.0",
        "info": {"title": "NovaCron", "description": "The API of one NovaCron region.", "version": VERSION},
        "paths": paths,
        "components": {"schemas": _schemas(classes), "securitySchemes": {"token": _SCHEME}},
        "security": [{"token": []}],
    }


def _operation(route: Route) -> dict[str, Any]:
    name = route.handler.__name__
    found: dict[str, Any] = {
        "summary": name.replace("_", " ").title(),
        "description": inspect.getdoc(route.handler),
        # Made clients call their functions like this.
        "operationId": name,
    }
    parameters = [
        {"name": each, "in": "path", "required": True, "schema": {"type": "string"}}
        for each in route.pattern.groupindex
    ]
    for place, of in (("query", route.query), ("header", route.headers)):
        if of is not None:
            parameters += [
                {"name": key, "in": place, "required": False, "schema": schema}
                for key, schema in _schemas({of})[of.__name__]["properties"].items()
            ]
    if parameters:
        found["parameters"] = parameters
    if isinstance(route.body, type):
        required = any(each.required for each in msgspec.structs.fields(route.body))
        content = {JSON: {"schema": {"$ref": f"{_SCHEMA}{route.body.__name__}"}}}
        found["requestBody"] = {"required": required, "content": content}
    elif route.body is not None:
        found["requestBody"] = {"required": True, "content": {route.body: {"schema": _BYTES}}}
    answers = {str(int(status)): answer for status, answer in route.answers.items()} | _REFUSALS
    found["responses"] = {status: _response(answer) for status, answer in answers.items()}
    return found


def _response(answer: Answer) -> dict[str, Any]:
    content: dict[str, Any] = {}
    if answer.of is not None:
        content[JSON] = {"schema": {"$ref": f"{_SCHEMA}{answer.of.__name__}"}}
    for kind in answer.kinds:
        content[kind] = {"schema": {"type": "string"} if kind.startswith("text/") else _BYTES}
    return {"description": answer.words, **({"content": content} if content else {})}


def _schemas(of: Iterable[type]) -> dict[str, Any]:
    """Of these classes by name, with the texts of their fields."""
    classes = sorted(of, key=lambda each: each.__name__)
    _, schemas = msgspec.json.schema_components(classes, ref_template=f"{_SCHEMA}{{name}}")
    for each in classes:
        for key, text in _texts(each).items():
            schemas[each.__name__]["properties"][key]["description"] = text
    return schemas


def _classes(of: Any) -> Iterator[type]:
    """Our own ones that a type consists of."""
    own = inspect.isclass(of) and of.__module__.startswith("dwcp_runtime.")
    if own:
        yield of
    for each in get_type_hints(of).values() if own else get_args(of):
        yield from _classes(each)


def _texts(of: type) -> dict[str, str]:
    """Those below its fields, and below the ones that it inherits."""
    found: dict[str, str] = {}
    for each in reversed(of.__mro__):
        if each.__module__.startswith("dwcp_runtime."):
            found |= _module(each.__module__)[each.__name__]
    return found


@cache
def _module(name: str) -> dict[str, dict[str, str]]:
    """The texts below the fields of a module's classes."""
    return {
        each.name: {
            above.target.id: inspect.cleandoc(text)
            for above, below in pairwise(each.body)
            if isinstance(above, ast.AnnAssign) and isinstance(above.target, ast.Name)
            if isinstance(below, ast.Expr) and isinstance(below.value, ast.Constant)
            if isinstance(text := below.value.value, str)
        }
        for each in ast.parse(inspect.getsource(sys.modules[name])).body
        if isinstance(each, ast.ClassDef)
    }
