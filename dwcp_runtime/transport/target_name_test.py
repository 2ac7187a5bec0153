import pytest

from dwcp_runtime.transport.target_name import check_size, components
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MAX_BLOCKS, MIN_BLOCK


@pytest.mark.parametrize(
    "name",
    [
        "",
        "/etc/passwd",
        "../x",
        "a/../b",
        "a//b",
        "a/",
        ".",
        "a/.",
        "a\0b",
        "a\nb",
        "é" * 200,
        "/".join(["a" * 255] * 5),
        ".dwcp/x",
        ".dwcp",
    ],
)
def test_invalid_escaping_or_reserved_name_is_rejected(name):
    with pytest.raises(DwcpError) as refused:
        components(name)

    assert refused.value.code is ErrorCode.BAD_NAME
    assert not refused.value.retryable


@pytest.mark.parametrize("name", ["a", "a/b.img", "vm 42/disk.img", "x/.dwcp", "..a", "ä/ö"])
def test_valid_name_is_split_into_components(name):
    assert "/".join(components(name)) == name


def test_only_stored_names_may_contain_control_characters():
    assert components("vm/a\nb\x1b", stored=True) == ("vm", "a\nb\x1b")
    for name in ("a\0b", "\ud800", "../a\nb", ".dwcp/a\nb", "a\n" * 200):
        with pytest.raises(DwcpError):
            components(name, stored=True)


def test_file_one_byte_over_the_limit_is_rejected_permanently_with_advice():
    check_size("disk.img", size=MAX_BLOCKS * MIN_BLOCK, block_size=MIN_BLOCK)
    with pytest.raises(DwcpError, match="split it into several files") as refused:
        check_size("disk.img", size=MAX_BLOCKS * MIN_BLOCK + 1, block_size=MIN_BLOCK)
    assert (refused.value.code, refused.value.retryable) == (ErrorCode.LIMIT, False)
