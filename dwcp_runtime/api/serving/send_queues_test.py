import asyncio
import socket

from dwcp_runtime.api.serving import send_queues


async def test_wait_lasts_until_the_client_has_read_a_closed_connection(monkeypatch):
    monkeypatch.setattr(send_queues, "_POLL_INTERVAL_SECONDS", 0.01)
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as client,
    ):
        with listener.accept()[0] as accepted:
            accepted.send(bytes(8 << 20), socket.MSG_DONTWAIT)
        port = listener.getsockname()[1]
        waiting = asyncio.create_task(send_queues.wait_until_sent(port, 60))
        await send_queues.wait_until_sent(port, 0.2)
        assert not waiting.done()

        while client.recv(1 << 20):
            pass
        await asyncio.wait_for(waiting, 20)
