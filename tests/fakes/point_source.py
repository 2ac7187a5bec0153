"""A VM that sends recovery points directly over the transport, without a `Protector`."""

from datetime import UTC, datetime, timedelta

from dwcp_runtime.encoding.digest_table import UNKNOWN
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point, name_to_send
from tests.fakes.transfer_ends import image, random_bytes

BLOCKS = 20
NOON = datetime(2026, 12, 22, 12, tzinfo=UTC)


class ChangedDisk(FileSource):
    """A disk that reports the digests of an earlier sync, except for the blocks that changed since."""

    def __init__(self, path, known, changed):
        super().__init__(path)
        self.known, self.changed, self.blocks_read = known.copy(), changed, set()

    def known_digests(self, block_size):
        for index in self.changed:
            self.known.fill(index, 1, UNKNOWN)
        return self.known

    def read(self, offset, into):
        self.blocks_read.add(offset // MIN_BLOCK)
        super().read(offset, into)


class PointSource:
    """A VM with one disk that sends its recovery points to `ends`."""

    def __init__(self, ends, directory):
        self.ends, self.digests, self.point_count = ends, None, 0
        self.path, self.record_path = directory / "vda", directory / "record"
        image(self.path, BLOCKS * MIN_BLOCK + 5)

    def write(self, block, seed=7, size=MIN_BLOCK):
        with self.path.open("r+b") as file:
            file.seek(block * MIN_BLOCK)
            file.write(random_bytes(size, seed=seed))

    async def send_disk(self, changed=(), level=0, **request):
        self.disk = None

        def open_source():
            self.disk = (
                ChangedDisk(self.path, self.digests, changed) if self.digests else FileSource(self.path)
            )
            return self.disk

        sender = self.ends.sender(
            None,
            name_to_send("web-1", "vda"),
            source=open_source,
            needs=Capability.POINTS,
            level=level,
            **request,
        )
        result = await sender.run()
        self.digests = sender.digests
        return result

    async def send_record(self, *, digests=None):
        self.point_count += 1
        size = self.path.stat().st_size
        root_digest = (digests or self.digests).root(size, MIN_BLOCK).hex()
        point_record = record.Record(
            vm="web-1",
            instant=NOON + timedelta(minutes=self.point_count),
            host="kvm-1",
            hypervisor="qemu",
            definition="[]",
            frozen=False,
            keep=24,
            disks=(record.Disk(name="vda", size=size, block_size=MIN_BLOCK, root=root_digest),),
        )
        self.record_path.write_bytes(record.write(point_record))
        return await self.ends.send(self.record_path, name_to_send("web-1", None))

    @property
    def stored_disk(self):
        return find_newest_point(self.ends.directory, "web-1").disk("vda")

    async def sync(self, **options):
        """Send a complete recovery point, check its content, and return the result of the disk's transfer."""
        result = await self.send_disk(**options)
        assert result.state is State.DONE
        assert (await self.send_record()).state is State.DONE
        assert self.stored_disk.read_bytes() == self.path.read_bytes()
        return result
