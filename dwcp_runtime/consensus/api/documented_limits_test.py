"""Check that the limits in docs/reference/consensus-api.md match the code."""

from pathlib import Path

import pytest

from dwcp_runtime.consensus.api import key_encoding, keys, listing, transactions, watch
from dwcp_runtime.consensus.api.routes import BODY_TIMEOUT_SECONDS
from dwcp_runtime.consensus.etcd.client import REQUEST_TIMEOUT_SECONDS

REFERENCE = Path(__file__).parents[3] / "docs/reference/consensus-api.md"


@pytest.mark.parametrize(
    "phrase",
    [
        f"A key is 1 to {key_encoding.MAX_KEY_BYTES} bytes",
        f"A value is 0 to {transactions.MAX_VALUE_BYTES:,} bytes",
        f"`limit` (up to {listing.MAX_PAGE_KEYS}, default {keys.DEFAULT_PAGE_KEYS})",
        f"up to {listing.MAX_PAGE_KEYS_WITH_VALUES} keys or about {listing.MAX_PAGE_BYTES >> 20} MB",
        f"waits at most {REQUEST_TIMEOUT_SECONDS:g} s for the etcd cluster",
        f"deletes up to {transactions.MAX_DELETED_KEYS} keys",
        f"at most {transactions.MAX_OPERATIONS} conditions and {transactions.MAX_OPERATIONS} writes",
        f"body must arrive within {BODY_TIMEOUT_SECONDS:g} s",
        f"without events every {watch.HEARTBEAT_INTERVAL_SECONDS:g} s",
        f"reads nothing for {watch.WRITE_TIMEOUT_SECONDS:g} s",
        f"{watch.MAX_WATCHES} concurrent watches",
    ],
)
def test_documented_limit_matches_the_code(phrase):
    assert phrase in " ".join(REFERENCE.read_text().split())
