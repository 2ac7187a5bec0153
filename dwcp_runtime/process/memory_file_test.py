import errno
import os
from pathlib import Path

import pytest

from dwcp_runtime.process.memory_file import create_memory_file


@pytest.fixture(autouse=True, params=["installed", "without memfd_create"])
def python_build(request, monkeypatch):
    if request.param != "installed":
        monkeypatch.delattr(os, "memfd_create", raising=False)


def test_file_is_in_memory_and_is_not_inherited():
    with os.fdopen(create_memory_file("script"), "wb", buffering=0) as file:
        file.write(b"content")
        path = Path(f"/proc/self/fd/{file.fileno()}")
        assert path.read_bytes() == b"content"
        assert str(path.readlink()).startswith("/memfd:script")
        assert not os.get_inheritable(file.fileno())


def test_failure_raises_the_error_of_the_kernel():
    with pytest.raises(OSError) as raised:
        create_memory_file("x" * 250)
    assert raised.value.errno == errno.EINVAL
