import stat

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport import bundle
from dwcp_runtime.transport.bundle import NO_FLAGS, BundleFlags, ContentMode, Entry
from dwcp_runtime.transport.wire.errors import DwcpError

u32 = st.integers(0, 2**32 - 1)
short = st.binary(max_size=9)


@st.composite
def items(draw):
    """Generate an entry and its content."""
    kind = draw(st.sampled_from(ContentMode))
    content = draw(short) if kind is ContentMode.INLINE else b""
    size = len(content) if kind is ContentMode.INLINE else draw(st.integers(0, 2**64 - 1))
    entry = Entry(
        draw(short),
        draw(u32),
        size=size,
        modified=draw(st.integers(-(2**63), 2**63 - 1)),
        user=draw(u32),
        group=draw(u32),
        user_name=draw(short),
        group_name=draw(short),
        device=(draw(u32), draw(u32)),
        link=draw(short),
        content=kind,
        extended=draw(short),
    )
    return entry, content


def pack_bundle(entries, flags=NO_FLAGS):
    return bundle.pack_header(flags, entries=len(entries)) + b"".join(
        bundle.pack(entry, flags) + content for entry, content in entries
    )


@pytest.mark.slow
@given(
    st.lists(items(), max_size=4),
    st.sampled_from(
        [BundleFlags.ARCHIVE, BundleFlags.EXTENDED, BundleFlags.DRY_RUN | BundleFlags.REPORT_CHANGES]
    ),
)
def test_bundle_round_trips_through_pack_and_read(some, head):
    read_flags, read = bundle.read(memoryview(pack_bundle(some, head)))
    assert read_flags == head
    if head is not BundleFlags.EXTENDED:
        some = [(entry._replace(extended=b""), content) for entry, content in some]
    assert [(entry, bytes(content)) for entry, content in read] == some


def test_truncated_or_overlong_bundle_raises_malformed():
    valid = pack_bundle([(Entry(b"a", stat.S_IFREG, size=3, content=ContentMode.INLINE), b"abc")])
    for invalid in [*(valid[:length] for length in range(len(valid))), valid + b"\0"]:
        with pytest.raises(DwcpError, match="malformed: "):
            list(bundle.read(memoryview(invalid))[1])
