"""Serve the web UI at `/`.

The UI consists of three static files in `browser/`, which are the same for all users. It fetches its data
from `/v1` with the user's own token.
"""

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
"""The file name and media type for each URL path."""

HEADERS: Final = {
    # Forbid other origins, inline scripts and framing. The icon is a data URL in the HTML.
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
    # Never combine the script of one version with the HTML of another.
    "Cache-Control": "no-cache",
}


def add_routes(routes: Routes, *, sso_enabled: bool) -> None:
    """Register the static files. With `sso_enabled`, the UI first tries its requests without a token."""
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
