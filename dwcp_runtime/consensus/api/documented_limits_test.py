"""docs/reference/consensus-api.md says what the code does."""

from pathlib import Path

import pytest

from dwcp_runtime.consensus.api import key_encoding, keys, listing, transactions, watch
from dwcp_runtime.consensus.api.routes import BODY_SECONDS
from dwcp_runtime.consensus.etcd.client import REQUEST_SECONDS

PAGE = Path(__file__).parents[3] / "docs/reference/consensus-api.md"


@pytest.mark.parametrize(
    "said",
    [
        f"A key is 1 to {key_encoding.MOST_KEY_BYTES} bytes",
        f"A value is 0 to {transactions.MOST_VALUE_BYTES:,} bytes",
        f"`limit` (up to {listing.MOST_LISTED}, default {keys.DEFAULT_PAGE_KEYS})",
        f"up to {listing.MOST_LISTED_WITH_VALUES} keys or about {listing.PAGE_BYTES >> 20} MB",
        f"waits at most {REQUEST_SECONDS:g} s for the etcd cluster",
        f"deletes up to {transactions.MOST_DELETED} keys",
        f"at most {transactions.MOST_PARTS} conditions and {transactions.MOST_PARTS} writes",
        f"body must arrive within {BODY_SECONDS:g} s",
        f"without events every {watch.QUIET_SECONDS:g} s",
        f"reads nothing for {watch.WRITE_SECONDS:g} s",
        f"{watch.MOST_WATCHES} concurrent watches",
    ],
)
def test_a_bound_that_is_told_is_the_codes(said):
    assert said in " ".join(PAGE.read_text().split())
