"""The page at `/`: the facts of `/v1` for people with a browser. It is three files of `browser/`, the same
for everybody. What it shows it asks for with the person's own token."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Final

from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http.routes import ResponseSpec, Routes

_STATIC_DIR: Final = Path(__file__).with_name("browser")

FILES: Final = {
    http_paths.API_WEB_UI: ("index.html", "text/html; charset=utf-8"),
    f"{http_paths.API_WEB_UI_ASSETS}/page.css": ("page.css", "text/css; charset=utf-8"),
    f"{http_paths.API_WEB_UI_ASSETS}/page.js": ("page.js", "text/javascript; charset=utf-8"),
}
"""By path: the file, and what it is."""

HEADERS: Final = {
    # Nothing of other hosts, no script in a text, and no frame around it. Its icon is written in the page.
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    # The next version's script must not meet this one's page.
    "Cache-Control": "no-cache",
}


def add_routes(routes: Routes, *, sso_enabled: bool) -> None:
    """`signs_on`: a proxy may say who people are, so the page asks without a token first."""
    for path, (name, media_type) in FILES.items():
        content = (_STATIC_DIR / name).read_text()
        if sso_enabled:
            content = content.replace("<html ", "<html data-signs-on ", 1)
        routes.add("GET", path, ResponseSpec())(
            partial(_static_response, content.encode(), {"Content-Type": media_type, **HEADERS})
        )


async def _static_response(
    body: bytes, headers: Mapping[str, str], _request: web.BaseRequest
) -> web.Response:
    return web.Response(body=body, headers=headers)
