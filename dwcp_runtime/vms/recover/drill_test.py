from contextlib import AsyncExitStack

import pytest

from dwcp_runtime.api.models.recovery import Machine
from dwcp_runtime.vms.errors import NeverError
from dwcp_runtime.vms.recover.drill import Site, Trial, taps
from dwcp_runtime.vms.recover.failover import Wanted
from dwcp_runtime.vms.recover.selection import Selection
from tests.fakes.point_store import PointStore


def test_machines_share_a_bridge_where_they_shared_a_network():
    found, commands = taps({"db": ["lan"], "web": ["lan", "dmz"], "alone": []})
    assert found == {"db": ["tap0"], "web": ["tap1", "tap2"], "alone": []}
    assert [each for each in commands if "master" in each] == [
        "link set tap0 master net0 up",
        "link set tap1 master net0 up",
        "link set tap2 master net1 up",
    ]
    assert commands.count("link add net0 type bridge") == 1


async def test_what_this_host_lacks_is_told_before_anything_is_fetched(tmp_path, monkeypatch):
    record, _ = PointStore(tmp_path).bring(definition='["-kernel", "/no/kernel"]', kept={"tpm": b"a key"})
    site = Site(
        folder=tmp_path,
        inside=(),
        taps={},
        running=AsyncExitStack(),
        wanted=Wanted(images=tmp_path, expected="login:", seconds=1, again=False),
    )
    machine = Machine(
        name="web-1",
        called="web-1",
        group=1,
        uuid=None,
        point=record.place,
        age=1,
        why=None,
        takeover=None,
    )
    monkeypatch.setenv("PATH", str(tmp_path))

    class RegionWithoutDisks:
        async def record(self, vm, point):
            return record

    with pytest.raises(
        NeverError, match=r"^web-1 needs /no/kernel to boot.*; qemu-system-x86_64 is not .*; swtpm is not"
    ):
        await Trial(RegionWithoutDisks(), site, Selection(machine=machine), print).bring()
