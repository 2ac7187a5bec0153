"""`/v1/images`: what the region's store has."""

from __future__ import annotations

from http import HTTPStatus
from types import NoneType
from typing import Annotated, Final

from aiohttp import web
from msgspec import Meta, Struct

from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.guard import CALLER
from dwcp_runtime.api.auth.tokens import Role
from dwcp_runtime.api.http import bodies
from dwcp_runtime.api.http.bodies import TEXT, Forms, as_json
from dwcp_runtime.api.http.routes import BINARY, GONE, Answer, Routes
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.models.images import Image, Images, StoredFiles
from dwcp_runtime.api.replica_store import Store, below
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_error import HttpError

MOST_LISTED: Final = 500
"""Images of one answer. The store tells of more at a time, which shows whether any follow."""

_ONE: Final = http_paths.API_IMAGES + "/{name:any}"
_CONTENT: Final = _ONE + "/content"
_ASKED: Final = (
    *("Content-Length", "Content-Range", "Content-Digest"),
    *("Repr-Digest", "If-Match", "If-None-Match"),
)
"""Headers of a PUT that the store has to know."""

_WHOLE: Final = Answer(
    kinds=(BINARY,),
    words="The disk image. `Repr-Digest` contains its SHA-256 checksum once that has been computed.",
)
_STORED: Final = {
    HTTPStatus.CREATED: Answer(),
    HTTPStatus.NO_CONTENT: Answer(words="An existing image was replaced"),
}
_log = logs.logger("api")


class Choice(Struct, frozen=True, kw_only=True):
    after: str = ""
    prefix: str = ""
    limit: Annotated[int, Meta(ge=1, le=MOST_LISTED)] = MOST_LISTED


def add(routes: Routes, store: Store) -> None:
    @routes.add("GET", http_paths.API_IMAGES, Answer(of=Images, kinds=(TEXT,)), query=Choice)
    async def images(request: web.BaseRequest, query: Choice) -> web.Response:
        """List the disk images. Each page has up to 500 images, sorted by name. Use `after` to get the next
        page and `prefix` to filter by name."""
        asked = {"after": query.after, **({"prefix": query.prefix} if query.prefix else {})}
        _, told = await store.ask("GET", http_paths.DWCP_FILES, StoredFiles, query=asked)
        listed = told.files[: query.limit]
        found = Images(images=listed, next=listed[-1].name if len(told.files) > query.limit else None)
        also = {key: value for key, value in request.query.items() if key in ("prefix", "limit")}
        return Forms(found, text_format.images(found, also)).wanted(request)

    @routes.add("GET", _CONTENT, _WHOLE, head=True)
    async def image_content(request: web.BaseRequest, name: str) -> web.StreamResponse:
        """Download a disk image. Range requests are supported."""
        if request.method == "GET":
            # An image may be called so.
            try:
                return await image(request, f"{name}/content")
            except HttpError as error:
                if error.status != HTTPStatus.NOT_FOUND:
                    raise
        caller = request[CALLER]
        if caller.kept.role is not Role.ADMIN:
            words = f"{caller.name} has the reader role, which cannot download disk images"
            raise HttpError(HTTPStatus.FORBIDDEN, words, f"a token with the {Role.ADMIN} role")
        return await store.download(request, f"{_stored_as(name)}?content")

    @routes.add("PUT", _CONTENT, _STORED, body=BINARY)
    async def put_image(request: web.BaseRequest, name: str) -> web.Response:
        """Upload a disk image. `Repr-Digest` verifies the upload. `If-None-Match: *` and `If-Match` protect
        an existing image from being overwritten."""
        asked = {key: request.headers[key] for key in _ASKED if key in request.headers}
        status, told = await store.send(_stored_as(name), asked, bodies.pieces(request))
        logs.event(_log, "image-stored", name=name, by=request[CALLER].name)
        return web.Response(
            status=status, headers={key: told[key] for key in ("ETag", "Repr-Digest") if key in told}
        )

    @routes.add("GET", _ONE, Answer(of=Image))
    async def image(_request: web.BaseRequest, name: str) -> web.Response:
        """Get the metadata of a disk image. Slashes in its name do not need to be encoded."""
        _, found = await store.ask("GET", _stored_as(name), Image)
        return as_json(found)

    @routes.add("DELETE", _ONE, GONE)
    async def remove_image(request: web.BaseRequest, name: str) -> web.Response:
        """Delete a disk image from this region. Returns 409 while the image is being sent."""
        await store.ask("DELETE", _stored_as(name), NoneType)
        logs.event(_log, "image-removed", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _stored_as(name: str) -> str:
    return below(http_paths.DWCP_FILES, name)
