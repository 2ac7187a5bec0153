"""Hypervisor hosts that replicate VMs to the same receiver."""

from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector import Protector, ReplicationSettings
from tests.dwcp.processes import RECEIVER_NAME
from tests.fakes.vm import QUIET, FakeVm

NAMES = ("kvm-1.example", "kvm-2.example")
UUIDS = ("5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04")


class Host:
    """A host that replicates its VM `db`, as `dwcp protect db --keep 1` does."""

    def __init__(self, name, uuid, tls, directory):
        self.name, self.contexts, self.directory = name, load(tls), directory
        self.vm = FakeVm(uuid=uuid, vda=5 * MIN_BLOCK)

    async def sync(self, port):
        self.vm.write("vda", 1)

        async def connect(plan):
            return await dial("127.0.0.1", port, contexts=self.contexts, expected=RECEIVER_NAME, plan=plan)

        request = SendRequest(
            name="db", peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0, retry_timeout=5
        )
        # Both hosts report the same host name, which must not affect who owns a recovery point.
        protection = ReplicationSettings(vm="db", host="localhost", every_seconds=60, keep=1)
        return await Protector(
            self.vm, protection, request, connect, self.directory / self.name, QUIET
        ).sync()

    @property
    def disk(self):
        return bytes(self.vm.disks["vda"])
