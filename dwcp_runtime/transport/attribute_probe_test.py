import ctypes
import os

import pytest

from dwcp_runtime.transport import attribute_probe
from dwcp_runtime.transport.directory_digest import digest_directory

# The second name is as long as `security.selinux`, and the third overflows the probe's buffer.
ATTRIBUTES = {"short": "user.a", "same-length": "user.eleven_char", "long": "user." + "x" * 200}
LISTXATTRAT = 465
UNKNOWN_SYSTEM_CALL = 9999


@pytest.fixture
def directory(tmp_path):
    for name in ("plain", "na\u00efve", os.fsdecode(b"\xff"), *ATTRIBUTES):
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to("short")
    try:
        for name, attribute in ATTRIBUTES.items():
            os.setxattr(tmp_path / name, attribute, b"value")
    except OSError:
        pytest.skip("the file system has no user attributes")
    return tmp_path


def test_probe_reports_exactly_the_members_without_attributes(directory):
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        # Ask the kernel directly, so that a broken probe fails this test instead of skipping it.
        if ctypes.CDLL(None).syscall(LISTXATTRAT, descriptor, b".", 0, None, None) < 0:
            pytest.skip("listxattrat needs Linux 6.13, and a seccomp profile that allows it")
        has_none = attribute_probe.for_directory(descriptor)
        names = [os.fsencode(path.name) for path in directory.iterdir()]
        assert set(filter(has_none, [*names, b"missing"])) == {b"plain", b"na\xc3\xafve", b"\xff", b"link"}
    finally:
        os.close(descriptor)


def test_directory_digest_is_the_same_on_a_kernel_without_listxattrat(directory, monkeypatch):
    def read():
        members, digest = digest_directory(str(directory), lambda user, group: b"me")
        return {name for name, _, extended in members if extended}, digest

    with_probe = read()
    monkeypatch.setattr(attribute_probe, "_LISTXATTRAT", UNKNOWN_SYSTEM_CALL)
    assert read() == with_probe
    assert with_probe[0] == set(ATTRIBUTES)
