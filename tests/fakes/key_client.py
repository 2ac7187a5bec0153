"""Reads and writes a key as a client of agents that run as processes."""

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
    """As a client does: 503 asks to try again, as members learn of a new leader one after another."""
    deadline = time.monotonic() + 20
    while True:
        # Looked up each time, since certificates are replaced meanwhile.
        base, context = lab.client_endpoint(ordinal)
        request = urllib.request.Request(f"{base}/v1/keys/{key}", **options)
        try:
            return urllib.request.urlopen(request, timeout=10, context=context).read()
        except urllib.error.HTTPError as error:
            assert error.code in retry_on, error.read()
            assert time.monotonic() < deadline
            time.sleep(0.05)
