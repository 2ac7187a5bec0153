import socket
import threading

from dwcp_runtime.process import fqdn


def test_nobody_waits_for_a_name_service_that_is_slow(monkeypatch):
    answers = threading.Event()

    def slow():
        answers.wait(10)
        return "server1.example.com"

    monkeypatch.setattr(socket, "getfqdn", slow)
    names = {"lab-0"}
    fqdn.learn(names)
    assert names == {"lab-0"}
    answers.set()
    for thread in threading.enumerate():
        if thread.name == "own-name":
            thread.join(10)
    assert names == {"lab-0", "server1.example.com"}
