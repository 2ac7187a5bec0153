"""What an error of etcd means to a client."""

from pathlib import Path

import pytest

from dwcp_runtime.consensus.api import responses
from dwcp_runtime.consensus.etcd.errors import CompactedError, NoAnswerError, RejectedError, UnreachableError
from dwcp_runtime.consensus.status import health
from tests.fakes.consensus_statuses import ALONE

CHECKOUT = Path(__file__).parents[3]

STOPPED = RejectedError(14, "etcdserver: server stopped")
"""As of a member that was removed while it waited for a proposal."""


def told(refused):
    return refused.status, refused.fields.get("outcome")


@pytest.mark.parametrize(
    "error", [STOPPED, NoAnswerError("no answer"), RejectedError(2, "raft proposal dropped")], ids=str
)
def test_a_write_that_may_take_effect_is_never_called_not_done_and_its_read_may_be_tried_again(error):
    assert told(responses.failed(error, None, writes=True)) == (504, "unknown")
    assert responses.failed(error, None, writes=False).status == 503


@pytest.mark.parametrize(
    ("error", "write", "read"),
    [
        (RejectedError(3, "etcdserver: key is not provided"), 503, 400),
        (RejectedError(15, "etcdserver: corrupt cluster"), 503, 503),
        (RejectedError(9, "etcdserver: not leader"), 503, 503),
        (UnreachableError("refused"), 503, 503),
        (CompactedError("compacted", 7), 503, 410),
    ],
    ids=["refused", "corrupt", "not-leader", "unreachable", "compacted"],
)
def test_what_etcd_refuses_did_not_happen(error, write, read):
    assert told(responses.failed(error, None, writes=True)) == (write, "not done")
    assert responses.failed(error, None, writes=False).status == read


def test_a_refusal_for_a_lost_quorum_names_a_page_that_is_there():
    condition = health.not_serving(ALONE)
    refusal = responses.not_tried(condition).fields
    assert (CHECKOUT / refusal["allowed"].rpartition("see ")[2]).is_file()
