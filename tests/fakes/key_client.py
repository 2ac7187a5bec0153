"""Read, write and delete keys through the HTTP API of consensus agents that run as processes."""

from __future__ import annotations

import time
import urllib.error
import urllib.request


def put(lab, ordinal, key, value, *, retry_on=(503,)):
    return _request(lab, ordinal, key, retry_on, method="PUT", data=value)


def get(lab, ordinal, key):
    return _request(lab, ordinal, key, method="GET")


def delete(lab, ordinal, key):
    return _request(lab, ordinal, key, method="DELETE")


def _request(lab, ordinal, key, retry_on=(503,), **options):
    """Send a request, and retry on 503 as a client must: members learn of a new leader at different times."""
    deadline = time.monotonic() + 20
    while True:
        # Look these up for each attempt, because tests rotate certificates in the meantime.
        base, context = lab.client_endpoint(ordinal)
        request = urllib.request.Request(f"{base}/v1/keys/{key}", **options)
        try:
            return urllib.request.urlopen(request, timeout=10, context=context).read()
        except urllib.error.HTTPError as error:
            assert error.code in retry_on, error.read()
            assert time.monotonic() < deadline
            time.sleep(0.05)
