import pytest

from dwcp_runtime.vms.start.libvirt import lasting


@pytest.mark.parametrize(
    ("machine", "everywhere"),
    [
        ("pc-q35-9.1", "q35"),
        ("pc-q35-rhel9.4.0", "q35"),
        ("pc-i440fx-jammy", "pc"),
        ("virt-8.2", "virt"),
        ("virt-rhel9.4.0", "virt"),
        ("s390-ccw-virtio-9.0", "s390-ccw-virtio"),
        ("pseries-jammy-hpb", "pseries"),
        ("q35", "q35"),
        ("pc", "pc"),
        ("microvm", "microvm"),
    ],
)
def test_a_type_of_machine_has_a_name_that_every_version_knows(machine, everywhere):
    assert lasting(machine) == everywhere
