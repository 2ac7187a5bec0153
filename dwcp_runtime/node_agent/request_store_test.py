import json
import os

import pytest

from dwcp_runtime.node_agent.request_store import PENDING_DIR, RETENTION_SECONDS, RequestStore
from dwcp_runtime.node_agent.transfer_request import parse_request
from tests.fakes.agent_admin import PEERS


def make_request(**target):
    fields = {"path": "/data/a", "name": "vm/a", "baseline": "/data/b", **target}
    return parse_request(json.dumps(fields).encode(), PEERS)


@pytest.mark.parametrize(
    "transfer_request",
    [make_request(peer="lab-2"), make_request(endpoint="two:1")],
    ids=["region", "endpoint"],
)
def test_saved_request_has_one_owner_and_is_claimed_unchanged_after_release(tmp_path, transfer_request):
    first, second = RequestStore(tmp_path), RequestStore(tmp_path)
    first.save("x", transfer_request)
    assert second.claim_orphaned() == {}
    first.release("x")
    assert parse_request(second.claim_orphaned()["x"], PEERS) == transfer_request
    assert first.claim_orphaned() == second.claim_orphaned() == {}


def test_deleted_request_leaves_no_file(tmp_path):
    request_store = RequestStore(tmp_path)
    request_store.save("x", make_request(peer="lab-2"))
    request_store.delete("x")

    assert RequestStore(tmp_path).claim_orphaned() == {}
    assert list((tmp_path / PENDING_DIR).iterdir()) == []


@pytest.mark.parametrize("name", ["x", ".x.new"])
def test_expired_or_partially_written_request_is_deleted_instead_of_claimed(tmp_path, name):
    (tmp_path / PENDING_DIR).mkdir(parents=True)
    path = tmp_path / PENDING_DIR / name
    path.write_text("{}")
    long_ago = path.stat().st_mtime - RETENTION_SECONDS - 1
    os.utime(path, (long_ago, long_ago))

    assert RequestStore(tmp_path).claim_orphaned() == {}
    assert not path.exists()


def test_missing_directory_has_no_requests(tmp_path):
    assert RequestStore(tmp_path / "missing").claim_orphaned() == {}
