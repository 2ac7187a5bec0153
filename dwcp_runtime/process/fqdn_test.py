import socket
import threading

from dwcp_runtime.process import fqdn


def test_slow_dns_lookup_does_not_block_caller(monkeypatch):
    dns_ready = threading.Event()

    def slow_getfqdn():
        dns_ready.wait(10)
        return "server1.example.com"

    monkeypatch.setattr(socket, "getfqdn", slow_getfqdn)
    names = {"lab-0"}
    fqdn.add_in_background(names)
    assert names == {"lab-0"}
    dns_ready.set()
    for thread in threading.enumerate():
        if thread.name == "own-name":
            thread.join(10)
    assert names == {"lab-0", "server1.example.com"}
