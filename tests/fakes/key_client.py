"""Reads and writes a key as a client of agents that run as processes."""

from __future__ import annotations

import time
import urllib.error
import urllib.request


def put(lab, ordinal, key, value, *, again=(503,)):
    return _asked(lab, ordinal, key, again, method="PUT", data=value)


def get(lab, ordinal, key):
    return _asked(lab, ordinal, key, method="GET")


def delete(lab, ordinal, key):
    return _asked(lab, ordinal, key, method="DELETE")


def _asked(lab, ordinal, key, again=(503,), **options):
    """As a client does: 503 asks to try again, as members learn of a new leader one after another."""
    end = time.monotonic() + 20
    while True:
        # Looked up each time, since certificates are replaced meanwhile.
        base, context = lab.keys(ordinal)
        request = urllib.request.Request(f"{base}/v1/keys/{key}", **options)
        try:
            return urllib.request.urlopen(request, timeout=10, context=context).read()
        except urllib.error.HTTPError as answer:
            assert answer.code in again, answer.read()
            assert time.monotonic() < end
            time.sleep(0.05)
