import mmap
import os
import resource
import signal
import socket
import threading
import time

import pytest

from dwcp_runtime.api.serving import processes
from dwcp_runtime.api.serving.processes import ExitReason, ProcessSupervisor
from dwcp_runtime.api.serving.shared_metrics import SharedMetrics


def send_signals_when(condition, *signals):
    """Once `condition` is true, send `signals` to the calling thread only, half a second apart."""
    thread_id = threading.get_ident()

    def send():
        while not condition():
            time.sleep(0.02)
        for signum in signals:
            signal.pthread_kill(thread_id, signum)
            time.sleep(0.5)

    thread = threading.Thread(target=send)
    thread.start()
    return thread


def test_supervisor_exits_if_a_worker_fails_at_startup():
    broken = ProcessSupervisor(lambda _: 1, count=2, last_heartbeat=lambda _: 0.0, drain_seconds=1)
    assert broken.supervise() is ExitReason.STARTUP_FAILED


def test_hung_worker_is_killed_and_restarted(monkeypatch):
    monkeypatch.setattr(processes, "HEARTBEAT_TIMEOUT_SECONDS", 1.0)
    metrics = SharedMetrics(1).for_process(0)
    starts = memoryview(mmap.mmap(-1, 4096)).cast("i")

    def hangs(number):
        starts[0] += 1
        metrics.heartbeat(time.monotonic())
        time.sleep(60)
        return 0

    signaller = send_signals_when(lambda: starts[0] >= 2, signal.SIGTERM)
    server = ProcessSupervisor(
        hangs, count=1, last_heartbeat=lambda _: metrics.last_heartbeat, drain_seconds=1
    )
    assert server.supervise() is ExitReason.STOPPED
    signaller.join()


def test_worker_is_killed_after_the_drain_timeout_or_on_a_second_signal(monkeypatch):
    monkeypatch.setattr(processes, "EXIT_GRACE_SECONDS", 0)
    worker_pid = memoryview(mmap.mmap(-1, 4096)).cast("i")

    def stubborn(number):
        worker_pid[0] = os.getpid()
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        metrics.heartbeat(time.monotonic())
        time.sleep(60)
        return 0

    for seconds, signals, outcome in (
        (1.0, [signal.SIGTERM], ExitReason.TIMED_OUT),
        (60.0, [signal.SIGTERM, signal.SIGTERM], ExitReason.FORCED),
    ):
        metrics = SharedMetrics(1).for_process(0)
        signaller = send_signals_when(lambda metrics=metrics: metrics.last_heartbeat > 0, *signals)
        server = ProcessSupervisor(
            stubborn,
            count=1,
            last_heartbeat=lambda _, metrics=metrics: metrics.last_heartbeat,
            drain_seconds=seconds,
        )
        assert server.supervise() is outcome
        signaller.join()
        with pytest.raises(ProcessLookupError):
            os.kill(worker_pid[0], 0)


def test_suspended_server_continues_after_sigcont():
    metrics = SharedMetrics(1).for_process(0)

    def serves(number):
        metrics.heartbeat(time.monotonic())
        time.sleep(60)
        return 0

    if not (server := os.fork()):
        exit_reason = None
        try:
            exit_reason = ProcessSupervisor(
                serves, count=1, last_heartbeat=lambda _: metrics.last_heartbeat, drain_seconds=9
            ).supervise()
        finally:
            os._exit(exit_reason is not ExitReason.STOPPED)
    while not metrics.last_heartbeat:
        time.sleep(0.02)
    os.kill(server, signal.SIGSTOP)
    time.sleep(1.1)
    os.kill(server, signal.SIGCONT)
    time.sleep(0.2)
    os.kill(server, signal.SIGTERM)
    assert os.waitpid(server, 0) == (server, 0)


def test_sockets_share_one_port_and_each_gets_connections():
    sockets = processes.listen_sockets("127.0.0.1", 0, 2)
    (port,) = {sock.getsockname()[1] for sock in sockets}
    for sock in sockets:
        sock.setblocking(False)
    clients = [socket.create_connection(("127.0.0.1", port)) for _ in range(64)]
    accepted = [0, 0]
    for index, sock in enumerate(sockets):
        while True:
            try:
                sock.accept()[0].close()
            except BlockingIOError:
                break
            accepted[index] += 1
    assert sum(accepted) == 64
    assert min(accepted) > 8
    for sock in (*clients, *sockets):
        sock.close()


def test_empty_host_listens_on_ipv4_and_ipv6():
    (listener,) = processes.listen_sockets("", 0, 1)
    port = listener.getsockname()[1]
    for host in ("127.0.0.1", *(["::1"] if socket.has_dualstack_ipv6() else [])):
        socket.create_connection((host, port)).close()
    listener.close()


def test_file_limit_is_raised_but_never_lowered():
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, limits[1]))
        processes.raise_file_limit(300)
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (300, limits[1])
        processes.raise_file_limit(200)
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (300, limits[1])
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
