"""The exact bytes (header, tag and payload) of each frame type.

Use them as test vectors for another implementation.
"""

from dwcp_runtime.encoding.encoded import ResendReason
from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome, StoreFlags

TRANSFER, TOKEN, ROOT, DIGEST = bytes(range(16)), bytes(range(16, 32)), bytes(range(32)), bytes(range(32, 48))

EXAMPLES = [
    (
        frames.Hello(
            capabilities=Capability.ZSTD | Capability.REFERENCES | Capability.SPARSE,
            max_block=1 << 20,
            max_streams=8,
            agent="nc/3",
        ),
        "0100000000000012 8f3c5a47938deeef 000000000000000d0010000000086e632f33",
    ),
    (
        frames.Error(code=ErrorCode.NO_SPACE, retryable=False, message="disk full"),
        "020000000000000c 86c015a288ad828e 000a006469736b2066756c6c",
    ),
    (
        frames.Ping(nonce=7),
        "0300000000000008 59b041c233e18a41 0000000000000007",
    ),
    (
        frames.Pong(nonce=7),
        "0400000000000008 bdd7b7e184f35b7e 0000000000000007",
    ),
    (
        frames.Open(
            transfer=TRANSFER, size=5 << 30, block_size=1 << 20, mode=0o640, name="vm/é.img", baseline=ROOT
        ),
        "1000000000000047 e03f8116684d33dc 000102030405060708090a0b0c0d0e0f0000000140000000001000"
        "0001a0000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f766d2fc3a92e696d67",
    ),
    (
        frames.Opened(
            transfer=TRANSFER, token=TOKEN, streams=8, have=2, inventory_pages=3, baseline_known=True
        ),
        "1100000000000033 d06cbe1c9d74e8d1 000102030405060708090a0b0c0d0e0f101112131415161718191a"
        "1b1c1d1e1f00080000000000000002000000000000000301",
    ),
    (
        frames.Have(entries=((1, DIGEST), (4, DIGEST))),
        "1200000000000030 7e7c393b69ee8818 0000000000000001202122232425262728292a2b2c2d2e2f000000"
        "0000000004202122232425262728292a2b2c2d2e2f",
    ),
    (
        frames.HaveZeros(runs=((0, 3), (9, 1))),
        "4300000000000020 d9c95842f6a1fc42 0000000000000000000000000000000300000000000000090000000000000001",
    ),
    (
        frames.Changes(runs=((0, 3), (9, 1))),
        "1e00000000000020 a3c9b5ed38263625 0000000000000000000000000000000300000000000000090000000000000001",
    ),
    (
        frames.Attach(transfer=TRANSFER, token=TOKEN),
        "1300000300000020 0a7270b8788eb947 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f",
    ),
    (
        frames.Attached(),
        "1400000300000000 e3f27719f12f1bf6",
    ),
    (
        frames.Allocation(stored=5 << 30),
        "1500000000000008 10488fac046c2392 0000000140000000",
    ),
    (
        frames.Trace(context=bytes(range(24)) + b"\x01"),
        "1a00000000000019 2dabc46754040907 000102030405060708090a0b0c0d0e0f101112131415161701",
    ),
    (
        frames.Unpack(transfer=TRANSFER, size=70, block_size=1 << 20, mode=0o600, name="vm"),
        "1800000000000040 7a1048d5cc423742 000102030405060708090a0b0c0d0e0f0000000000000046001000"
        "0001800000000000000000000000000000000000000000000000000000000000000000766d",
    ),
    (
        frames.Put(
            transfer=TRANSFER,
            size=1 << 42,
            block_size=1 << 22,
            mode=0o640,
            name="dump",
            store_flags=StoreFlags.UNKNOWN_SIZE,
        ),
        "1b00000000000044 fb2e32c310d8650b 0001000102030405060708090a0b0c0d0e0f000004000000000000"
        "40000001a0000000000000000000000000000000000000000000000000000000000000000064756d70",
    ),
    (
        frames.Ends(size=70),
        "5400000000000008 71e21d3709cb5e3c 0000000000000046",
    ),
    (
        frames.Unpacked(entries=[(0, Outcome.MISSING, b""), (7, Outcome.REFUSED, b"disk")]),
        "1600000000000010 68f84cccb2a196bb 0000000001000000000703046469736b",
    ),
    (
        frames.Get(name="vm/é.img", max_streams=8, rate=200_000_000),
        "170000000000001a 8e87ff5157093768 0001000809000000000bebc2000000003c766d2fc3a92e696d67",
    ),
    (
        frames.Ask(body='{"list":["vm"]}'),
        "1c0000000000000f 1ef4186950e62978 7b226c697374223a5b22766d225d7d",
    ),
    (
        frames.Reply(body='{"entries":[]}'),
        "1d0000000000000e 7d6083fc1ef08765 7b22656e7472696573223a5b5d7d",
    ),
    (
        frames.Origin(body='{"replaces":"older"}'),
        "1f00000000000014 c1f28016931c994e 7b227265706c61636573223a226f6c646572227d",
    ),
    (
        frames.Call(token=TOKEN),
        "1900000000000010 db6b1650893eee99 101112131415161718191a1b1c1d1e1f",
    ),
    (
        frames.Zeros(start=1, count=2),
        "2100000300000010 103e5388badfac98 00000000000000010000000000000002",
    ),
    (
        frames.Query(index=9, fingerprints=(11, 12)),
        "3000000000000018 a3a279cd371fa55a 0000000000000009000000000000000b000000000000000c",
    ),
    (
        frames.Review(index=9, groups=4, fingerprints=(11, 12)),
        "3200000000000028 29c1903c28ef6494 000000000000000900000000000000000000000000000004000000"
        "000000000b000000000000000c",
    ),
    (
        frames.Answer(index=9, known=b"\x02"),
        "3100000000000009 773b0232e8a7bb7c 000000000000000902",
    ),
    (
        frames.Durable(runs=((0, 3), (9, 1))),
        "4000000000000020 221eb576e402a47f 0000000000000000000000000000000300000000000000090000000000000001",
    ),
    (
        frames.Resend(index=9, reason=ResendReason.UNKNOWN_REFERENCE),
        "4100000000000009 2577a9c9521ca294 000000000000000902",
    ),
    (
        frames.Report(disk_sink=1, decode=2, idle=3, stored=4),
        "4200000000000014 bba83b1a8ef2856b 0000000100000002000000030000000000000004",
    ),
    (frames.Stalled(seconds=5), "4400000000000004 f17bc166827d93ac 00000005"),
    (
        frames.Finish(root=ROOT),
        "5000000000000020 012f3c26a270eb8e 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f",
    ),
    (
        frames.Finished(root=ROOT),
        "5100000000000020 d5deb6f60b0bdb7f 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f",
    ),
    (
        frames.Cancel(),
        "5200000000000000 6a0d7fdce5b23741",
    ),
    (
        frames.Drain(),
        "5300000000000000 131ad912de481078",
    ),
]
