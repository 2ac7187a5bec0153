import mmap
import os
import resource
import signal
import socket
import threading
import time

import pytest

from dwcp_runtime.api.serving import processes
from dwcp_runtime.api.serving.processes import Ending, Processes
from dwcp_runtime.api.serving.shared_metrics import Board


def signalled(when, *signals):
    """Signals for this thread alone, half a second apart."""
    me = threading.get_ident()

    def send():
        while not when():
            time.sleep(0.02)
        for each in signals:
            signal.pthread_kill(me, each)
            time.sleep(0.5)

    thread = threading.Thread(target=send)
    thread.start()
    return thread


def test_a_server_that_cannot_start_ends_instead_of_trying_for_ever():
    broken = Processes(lambda _: 1, count=2, alive=lambda _: 0.0, drain_seconds=1)
    assert broken.supervise() is Ending.BROKEN


def test_a_process_that_hangs_is_killed_and_started_anew(monkeypatch):
    monkeypatch.setattr(processes, "HUNG_SECONDS", 1.0)
    life = Board(1).part(0)
    starts = memoryview(mmap.mmap(-1, 4096)).cast("i")

    def hangs(number):
        starts[0] += 1
        life.alive(time.monotonic())
        time.sleep(60)
        return 0

    ending = signalled(lambda: starts[0] >= 2, signal.SIGTERM)
    server = Processes(hangs, count=1, alive=lambda _: life.last_alive, drain_seconds=1)
    assert server.supervise() is Ending.STOPPED
    ending.join()


def test_what_does_not_end_in_time_is_cut_and_a_second_signal_does_not_wait(monkeypatch):
    monkeypatch.setattr(processes, "LATE_SECONDS", 0)
    own = memoryview(mmap.mmap(-1, 4096)).cast("i")

    def stubborn(number):
        own[0] = os.getpid()
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        life.alive(time.monotonic())
        time.sleep(60)
        return 0

    for seconds, signals, outcome in (
        (1.0, [signal.SIGTERM], Ending.CUT),
        (60.0, [signal.SIGTERM, signal.SIGTERM], Ending.DROPPED),
    ):
        life = Board(1).part(0)
        ending = signalled(lambda life=life: life.last_alive > 0, *signals)
        server = Processes(
            stubborn, count=1, alive=lambda _, life=life: life.last_alive, drain_seconds=seconds
        )
        assert server.supervise() is outcome
        ending.join()
        with pytest.raises(ProcessLookupError):
            os.kill(own[0], 0)


def test_a_server_that_was_suspended_goes_on():
    life = Board(1).part(0)

    def serves(number):
        life.alive(time.monotonic())
        time.sleep(60)
        return 0

    if not (server := os.fork()):
        ending = None
        try:
            ending = Processes(serves, count=1, alive=lambda _: life.last_alive, drain_seconds=9).supervise()
        finally:
            os._exit(ending is not Ending.STOPPED)
    while not life.last_alive:
        time.sleep(0.02)
    os.kill(server, signal.SIGSTOP)
    time.sleep(1.1)
    os.kill(server, signal.SIGCONT)
    time.sleep(0.2)
    os.kill(server, signal.SIGTERM)
    assert os.waitpid(server, 0) == (server, 0)


def test_all_sockets_of_a_server_have_one_port_and_get_connections():
    listening = processes.listening("127.0.0.1", 0, 2)
    (number,) = {each.getsockname()[1] for each in listening}
    for each in listening:
        each.setblocking(False)
    clients = [socket.create_connection(("127.0.0.1", number)) for _ in range(64)]
    accepted = [0, 0]
    for place, each in enumerate(listening):
        while True:
            try:
                each.accept()[0].close()
            except BlockingIOError:
                break
            accepted[place] += 1
    assert sum(accepted) == 64
    assert min(accepted) > 8
    for each in (*clients, *listening):
        each.close()


def test_every_address_is_both_families():
    (both,) = processes.listening("", 0, 1)
    number = both.getsockname()[1]
    for host in ("127.0.0.1", *(["::1"] if socket.has_dualstack_ipv6() else [])):
        socket.create_connection((host, number)).close()
    both.close()


def test_more_files_are_allowed_and_never_fewer():
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, before[1]))
        processes.allow_files(300)
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (300, before[1])
        processes.allow_files(200)
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (300, before[1])
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
