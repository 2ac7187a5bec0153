"""Send one blocking HTTP request. Importing this takes 20 ms, because of `urllib.request`.

httpx is not used, because it takes 176 ms to import.
"""

from __future__ import annotations

import http.client
import ssl
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager


class InvalidUrlError(OSError):
    """The message omits the URL, which can contain a password."""


@contextmanager
def open_url(
    url: str,
    *,
    timeout: float,
    method: str = "GET",
    json_body: bytes | None = None,
    authorization: str | None = None,
    tls: ssl.SSLContext | None = None,
    use_proxy: bool = True,
) -> Iterator[http.client.HTTPResponse]:
    """Yield the response to a request.

    Args:
        timeout: The seconds for which the server may be silent.
        authorization: The value of that header. It is not sent to the target of a redirect.
        use_proxy: Whether variables such as `HTTPS_PROXY` apply.

    Raises:
        OSError: The request failed, or the response broke off. It is a `urllib.error.HTTPError` if the server
            responded with an error status.
    """
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler(None if use_proxy else {}), urllib.request.HTTPSHandler(context=tls)
    )
    try:
        try:
            request = urllib.request.Request(url, json_body, {"User-Agent": "novacron"}, method=method)
            if json_body is not None:
                request.add_header("Content-Type", "application/json")
            if authorization is not None:
                request.add_unredirected_header("Authorization", authorization)
            response = opener.open(request, timeout=timeout)
        except (http.client.InvalidURL, ValueError):
            raise InvalidUrlError("the URL is not valid") from None
        with response:
            yield response
    except http.client.HTTPException as error:
        raise OSError(str(error) or type(error).__name__) from error
