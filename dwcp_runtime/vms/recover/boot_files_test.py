import gzip
import json

import pytest

from dwcp_runtime.vms.errors import PermanentError
from dwcp_runtime.vms.recover import sandbox_boot
from tests.fakes.point_store import PointStore


def test_drill_refuses_to_load_a_host_file_that_is_not_a_boot_image(tmp_path):
    kernel, key = tmp_path / "kernel", tmp_path / "tls.key"
    kernel.write_bytes(gzip.compress(b"kernel"))
    key.write_text("-----BEGIN PRIVATE KEY-----")
    record, _ = PointStore(tmp_path).stage(
        definition=json.dumps(["-kernel", str(kernel), "-initrd", str(key)])
    )
    with pytest.raises(
        PermanentError, match=r"tls\.key, which is not a readable kernel or initramfs"
    ) as error:
        sandbox_boot.check_prerequisites(record)
    assert str(kernel) not in str(error.value)
