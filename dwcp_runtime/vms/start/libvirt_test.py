import pytest

from dwcp_runtime.vms.start.libvirt import unversioned_machine_type


@pytest.mark.parametrize(
    ("machine_type", "alias"),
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
def test_versioned_machine_type_maps_to_its_unversioned_alias(machine_type, alias):
    assert unversioned_machine_type(machine_type) == alias
