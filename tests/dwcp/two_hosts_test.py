"""Two hosts that each have a machine called `db`, with certificates of their own, and one `dwcp receive`."""

import hashlib

import pytest

from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector import Protection, Protector
from dwcp_runtime.vms.protect.protector_test import QUIET, Machine
from dwcp_runtime.vms.recovery_points.store_layout import handles, machine, newest, points
from tests.dwcp.processes import THERE, receiving

NAMES = ("kvm-1.example", "kvm-2.example")
UUIDS = ("5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04")
SECOND = "db@kvm-2.example"


class Host:
    """Protects its `db`, as `dwcp protect db --keep 1` does."""

    def __init__(self, name, uuid, tls, folder):
        self.name, self.contexts, self.folder = name, load(tls), folder
        self.machine = Machine(uuid=uuid, vda=5 * MIN_BLOCK)

    async def copy(self, port):
        self.machine.write("vda", 1)

        async def dialling(plan):
            return await dial("127.0.0.1", port, contexts=self.contexts, expected=THERE, plan=plan)

        request = SendRequest(
            name="db", peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0, patience=5
        )
        # Both say that they are the same host: that decides nothing.
        protection = Protection(vm="db", host="localhost", every_seconds=60, keep=1)
        return await Protector(
            self.machine, protection, request, dialling, self.folder / self.name, QUIET
        ).copy()

    @property
    def disk(self):
        return bytes(self.machine.disks["vda"])


@pytest.fixture
def hosts(tmp_path, certificate):
    return [Host(name, uuid, certificate(name), tmp_path) for name, uuid in zip(NAMES, UUIDS, strict=True)]


def content(folder, handle):
    """All files of a machine's copies, and what is in them."""
    home = machine(folder, handle)
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in home.rglob("*") if path.is_file()}


@pytest.mark.slow
async def test_what_one_host_sends_changes_no_byte_of_the_other_one_s_copies(tmp_path, there, hosts):
    one, two = hosts
    words = ("--allow", NAMES[1], "--keep-daily", "0")
    async with receiving(tmp_path / "store", *words, tls=there, allow=NAMES[0]) as receiver:
        await one.copy(receiver.port)
        before = content(receiver.folder, "db")
        for _ in range(3):
            await two.copy(receiver.port)
        assert content(receiver.folder, "db") == before
        assert handles(receiver.folder) == ["db", SECOND]
        beside = content(receiver.folder, SECOND)
        copied = await one.copy(receiver.port)
        # It goes on from its own last copy, and replaces that one.
        assert copied.progress.wire < 2 * MIN_BLOCK
        assert content(receiver.folder, SECOND) == beside
        for host, handle in zip(hosts, ("db", SECOND), strict=True):
            assert len(points(receiver.folder, handle)) == 1
            assert newest(receiver.folder, handle).disk("vda").read_bytes() == host.disk


@pytest.mark.slow
async def test_a_machine_that_moves_between_hosts_named_together_stays_one(tmp_path, there, hosts):
    one, two = hosts
    two.machine = one.machine
    words = ("--allow", NAMES[1], "--together", ",".join(NAMES))
    async with receiving(tmp_path / "store", *words, tls=there, allow=NAMES[0]) as receiver:
        for host in (one, two, one):
            await host.copy(receiver.port)
            assert newest(receiver.folder, "db").disk("vda").read_bytes() == host.disk
        assert handles(receiver.folder) == ["db"]
