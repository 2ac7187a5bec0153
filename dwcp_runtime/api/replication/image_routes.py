"""The `/v1/images` routes: list, inspect, upload, download and delete disk images in the replica store.

An upload from a pipe has no `Content-Length`, so the API cannot tell whether it is complete. It returns 411
instead of replacing an existing image, unless the upload has a checksum or `If-Match`.
"""

from __future__ import annotations

from http import HTTPStatus
from types import NoneType
from typing import Annotated, Final, Literal

from aiohttp import web
from msgspec import Meta, Struct, to_builtins

from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.guard import CALLER
from dwcp_runtime.api.auth.tokens import Role
from dwcp_runtime.api.http import bodies
from dwcp_runtime.api.http.bodies import TEXT, Representations, json_response
from dwcp_runtime.api.http.routes import BINARY, NO_CONTENT, ResponseSpec, Routes
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.models.images import Image, Images, StoredFiles
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.process import logs
from dwcp_runtime.process.http_client import child_path
from dwcp_runtime.process.http_error import HttpError

MAX_PAGE_SIZE: Final = 500
"""Images per page. The replica store returns more than this, which shows whether another page follows."""

_IMAGE_PATH: Final = http_paths.API_IMAGES + "/{name:any}"
_CONTENT_PATH: Final = _IMAGE_PATH + "/content"
_UPLOAD_HEADERS: Final = ("Content-Length", "Content-Range")
"""The headers that describe an upload's extent, which are forwarded to the replica store."""

_CONTENT_RESPONSE: Final = ResponseSpec(
    media_types=(BINARY,),
    description="The disk image. `Repr-Digest` contains its SHA-256 checksum once that has been computed.",
)
_UPLOAD_RESPONSES: Final = {
    HTTPStatus.CREATED: ResponseSpec(),
    HTTPStatus.NO_CONTENT: ResponseSpec(description="An existing image was replaced"),
}
_log = logs.logger("api")


class ImageListQuery(Struct, frozen=True, kw_only=True):
    """The query parameters of `GET /v1/images`."""

    after: str = ""
    prefix: str = ""
    limit: Annotated[int, Meta(ge=1, le=MAX_PAGE_SIZE)] = MAX_PAGE_SIZE


class Preconditions(Struct, frozen=True, kw_only=True, rename="kebab", omit_defaults=True):
    """The headers of an upload that protect an existing image."""

    if_match: str | None = None
    if_none_match: Literal["*"] | None = None
    repr_digest: Annotated[str, Meta(min_length=1)] | None = None
    content_digest: Annotated[str, Meta(min_length=1)] | None = None


def add_routes(routes: Routes, store: ReplicaStoreClient) -> None:
    @routes.add(
        "GET", http_paths.API_IMAGES, ResponseSpec(model=Images, media_types=(TEXT,)), query=ImageListQuery
    )
    async def images(request: web.BaseRequest, query: ImageListQuery) -> web.Response:
        """List the disk images.

        Each page has up to 500 images, sorted by name. Use `after` to get the next page and `prefix` to
        filter by name.
        """
        store_query = {"after": query.after, **({"prefix": query.prefix} if query.prefix else {})}
        _, stored = await store.request("GET", http_paths.DWCP_FILES, StoredFiles, query=store_query)
        listed = stored.files[: query.limit]
        page = Images(images=listed, next=listed[-1].name if len(stored.files) > query.limit else None)
        filters = {key: value for key, value in request.query.items() if key in ("prefix", "limit")}
        return Representations(page, text_format.format_images(page, filters)).negotiate(request)

    @routes.add("GET", _CONTENT_PATH, _CONTENT_RESPONSE, head=True)
    async def image_content(request: web.BaseRequest, name: str) -> web.StreamResponse:
        """Download a disk image. Range requests are supported."""
        if request.method == "GET":
            # An image's own name may end in "/content". If such an image exists, return its metadata.
            try:
                return await image(request, f"{name}/content")
            except HttpError as error:
                if error.status != HTTPStatus.NOT_FOUND:
                    raise
        caller = request[CALLER]
        if caller.record.role is not Role.ADMIN:
            message = f"{caller.name} has the reader role, which cannot download disk images"
            raise HttpError(HTTPStatus.FORBIDDEN, message, f"a token with the {Role.ADMIN} role")
        return await store.download(request, f"{_store_path(name)}?content")

    @routes.add("PUT", _CONTENT_PATH, _UPLOAD_RESPONSES, headers=Preconditions, body=BINARY)
    async def put_image(request: web.BaseRequest, name: str, headers: Preconditions) -> web.Response:
        """Upload a disk image.

        `Repr-Digest` verifies the upload. `If-None-Match: *` and `If-Match` protect an existing image from
        being overwritten. An upload without `Content-Length` or a digest replaces an image only with
        `If-Match`.
        """
        forwarded = {key: request.headers[key] for key in _UPLOAD_HEADERS if key in request.headers}
        forwarded |= to_builtins(headers)
        # If the program that writes to a client's pipe fails, the upload still ends regularly.
        may_be_truncated = not forwarded
        if may_be_truncated:
            forwarded["If-None-Match"] = "*"
        try:
            status, store_headers = await store.upload(
                _store_path(name), forwarded, bodies.read_chunks(request)
            )
        except HttpError as error:
            if may_be_truncated and error.status == HTTPStatus.PRECONDITION_FAILED:
                raise HttpError(
                    HTTPStatus.LENGTH_REQUIRED,
                    f"{name!r} exists, and an upload of unknown length may be truncated",
                    "an upload with Content-Length or Repr-Digest, or with If-Match: * to replace it anyway",
                ) from None
            raise
        logs.event(_log, "image-stored", name=name, by=request[CALLER].name)
        return web.Response(
            status=status,
            headers={key: store_headers[key] for key in ("ETag", "Repr-Digest") if key in store_headers},
        )

    @routes.add("GET", _IMAGE_PATH, ResponseSpec(model=Image))
    async def image(_request: web.BaseRequest, name: str) -> web.Response:
        """Get the metadata of a disk image. Slashes in its name do not need to be encoded."""
        _, metadata = await store.request("GET", _store_path(name), Image)
        return json_response(metadata)

    @routes.add("DELETE", _IMAGE_PATH, NO_CONTENT)
    async def remove_image(request: web.BaseRequest, name: str) -> web.Response:
        """Delete a disk image from this region. Returns 409 while the image is being sent."""
        await store.request("DELETE", _store_path(name), NoneType)
        logs.event(_log, "image-removed", name=name, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _store_path(name: str) -> str:
    return child_path(http_paths.DWCP_FILES, name)
