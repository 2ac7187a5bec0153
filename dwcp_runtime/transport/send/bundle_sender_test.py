"""Bundles share one control connection."""

from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import connection_reuse
from dwcp_runtime.transport.send.bundle_sender import SMALL_BUNDLE_BYTES, BundleSender
from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, receiving


async def count_connections(tmp_path, *, size=100, receiver_offer=None, **options):
    """Send a directory, which takes one bundle for the query and one for the content."""
    source = tmp_path / "here"
    source.mkdir()
    content = image(source / "file", size).read_bytes()
    channels = []
    async with receiving(tmp_path / "there", offer=receiver_offer) as ends:

        async def dial(*socket_options):
            channels.append(await ends.dial(*socket_options))
            return channels[-1]

        request = SendRequest(path=source, name="photos", peer="test", retry_timeout=5.0, **options)
        progress = await MultiFileSender(request, [(str(source), "photos")], archive=True, dial=dial).run()
        assert (progress.state, progress.error) == (State.DONE, None)
        assert ends.received_files() == {"photos/file": content}
        assert not ends.reported
    assert all(channel.closed for channel in channels)
    return len(channels)


async def test_small_bundles_share_one_connection(tmp_path):
    assert await count_connections(tmp_path) == 1


async def test_large_bundle_uses_a_data_connection(tmp_path):
    assert await count_connections(tmp_path, size=SMALL_BUNDLE_BYTES) == 2


async def test_rate_limited_bundles_use_data_connections(tmp_path):
    assert await count_connections(tmp_path, rate_limit=10**9) == 3


async def test_reused_connection_respects_the_receivers_block_size(tmp_path):
    await count_connections(tmp_path, size=3 * MIN_BLOCK, receiver_offer=Offer(max_block=MIN_BLOCK))


async def test_sender_reconnects_if_the_receiver_closed_the_idle_connection(tmp_path, monkeypatch):
    send = BundleSender.send

    async def send_and_wait_for_close(self, *arguments, **options):
        outcomes = await send(self, *arguments, **options)
        assert await self.connections._cached.receive() is None
        return outcomes

    monkeypatch.setattr(connection_reuse, "HANDSHAKE_TIMEOUT_SECONDS", 0.0)
    monkeypatch.setattr(BundleSender, "send", send_and_wait_for_close)
    assert await count_connections(tmp_path) == 2
