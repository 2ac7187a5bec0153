"""Test the peer client against real members, with and without TLS."""

import asyncio
import json
import socket
from dataclasses import replace

import pytest
import trustme

from dwcp_runtime.consensus.conftest import Lab
from dwcp_runtime.consensus.etcd import peer_client
from dwcp_runtime.consensus.etcd.client import no_tls
from dwcp_runtime.consensus.etcd.errors import NoResponseError
from dwcp_runtime.consensus.etcd.formats.version import parse_version
from dwcp_runtime.consensus.etcd.peer_client import PeerClient, Streams
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.key_client import put
from tests.harness.wait import until


def closed_streams(lab, ordinal, receiver_id):
    """Return the kinds of the streams to a receiver that a member's etcd has replaced."""
    lines = (lab.root / f"log{ordinal}").read_text().split("\n")[:-1]
    return {
        event["stream-writer-type"]
        for event in map(json.loads, lines)
        if event.get("message") == "closed TCP streaming connection with remote peer"
        and event["remote-peer-id"] == f"{receiver_id:x}"
    }


@pytest.mark.slow
@pytest.mark.parametrize("lab_kind", [Lab, CertifiedLab])
async def test_reset_replaces_both_streams_and_the_cluster_keeps_working(lab):
    if isinstance(lab, CertifiedLab):
        ca = trustme.CA()
        lab.trust(ca)
        lab.issue(ca, 0, 1, 2)
    sender = lab.start_cluster(0, 1, 2)
    _, context = lab.client_endpoint(1)
    streams = Streams(
        cluster_id=int(sender["cluster_id"], 16),
        sender_id=int(sender["member_id"], 16),
        sender_url=f"{'https' if context else 'http'}://{lab.net}.1:2380",
        receiver_id=int(lab.status(1)["member_id"], 16),
    )
    client = PeerClient(lambda: context, parse_version(sender["etcd_version"]))
    try:
        await client.probe(streams.sender_url)
        for identity in ("cluster_id", "sender_id", "receiver_id"):
            assert not await client.reset(replace(streams, **{identity: 1})), identity
        assert await client.reset(streams)
    finally:
        await client.close()
    await until(lambda: len(closed_streams(lab, 0, streams.receiver_id)) == 2, "both streams are replaced")
    await asyncio.to_thread(put, lab, 1, "a", b"1", retry_on=(503, 504))


async def test_probe_of_a_silent_peer_times_out(monkeypatch):
    monkeypatch.setattr(peer_client, "TIMEOUT_SECONDS", 0.05)
    client = PeerClient(no_tls, (3, 6, 16))
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(NoResponseError, match="in time"):
        await client.probe(f"http://127.0.0.1:{silent.getsockname()[1]}")
    await client.close()
