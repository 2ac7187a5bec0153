import pytest

from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.receive.quota import group_quota
from dwcp_runtime.vms.recovery_points.store_layout import vm_directory


@pytest.fixture
def quota(tmp_path):
    vm_directory(tmp_path, "db").parent.mkdir()
    return group_quota(tmp_path, frozenset({"kvm-1"}), 100)


def test_write_in_progress_counts_although_a_measurement_does_not_find_it(quota):
    with quota.charge(60):
        quota.require(40)
        with pytest.raises(DwcpError, match="60 of 100 bytes are used"):
            quota.require(41)


def test_failed_write_frees_its_share_of_the_quota(quota):
    with pytest.raises(OSError, match="disk error"), quota.charge(60):
        raise OSError("disk error")
    with quota.charge(100), pytest.raises(DwcpError, match="100 of 100 bytes are used"):
        quota.require(1)
