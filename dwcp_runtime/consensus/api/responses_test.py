"""Test how etcd errors are reported to clients."""

from pathlib import Path

import pytest

from dwcp_runtime.consensus.api import responses
from dwcp_runtime.consensus.etcd.errors import (
    CompactedError,
    NoResponseError,
    RejectedError,
    UnreachableError,
)
from dwcp_runtime.consensus.status import health
from tests.fakes.consensus_statuses import NO_QUORUM

CHECKOUT = Path(__file__).parents[3]

STOPPED = RejectedError(14, "etcdserver: server stopped")
"""The error from a member that was removed while it waited for a proposal."""


def status_and_outcome(error):
    return error.status, error.fields.get("outcome")


@pytest.mark.parametrize(
    "error", [STOPPED, NoResponseError("no answer"), RejectedError(2, "raft proposal dropped")], ids=str
)
def test_ambiguous_error_is_unknown_outcome_for_writes_and_retryable_for_reads(error):
    assert status_and_outcome(responses.from_etcd_error(error, None, writes=True)) == (504, "unknown")
    assert responses.from_etcd_error(error, None, writes=False).status == 503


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
def test_rejected_or_unsent_write_is_reported_as_not_done(error, write, read):
    assert status_and_outcome(responses.from_etcd_error(error, None, writes=True)) == (write, "not done")
    assert responses.from_etcd_error(error, None, writes=False).status == read


def test_lost_quorum_error_links_to_an_existing_runbook():
    condition = health.blocking_condition(NO_QUORUM)
    fields = responses.not_attempted(condition).fields
    assert (CHECKOUT / fields["allowed"].rpartition("see ")[2]).is_file()
