import pytest

from dwcp_runtime.vms.recovery_points.proxmox_config import disks, identity, identity_tag, may_freeze, options

UUID, OTHER = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", "b5a53543-3869-482c-8bcf-142c55aac196"
GENERATION = "c773c261-d800-4348-9f5d-167fadd53cf8"

CONFIGURATION = f"""#For the shop%3A ask ann
boot: order=scsi0
ide2: local:iso/debian.iso,media=cdrom,size=600M
memory: 4096
scsi0: local-lvm:vm-101-disk-0,iothread=1,size=32G
scsihw: virtio-scsi-single
smbios1: uuid={UUID}
unused0: local-lvm:vm-101-disk-7
virtio1: /dev/sdb

[PENDING]
memory: 8192

[before]
#novacron%3Amachine={OTHER}@101
scsi1: local-lvm:vm-101-disk-1
"""


def test_pending_changes_and_snapshots_are_ignored():
    assert options(CONFIGURATION)["memory"] == "4096"
    assert disks(options(CONFIGURATION)) == ("scsi0", "virtio1")


def test_identity_differs_for_a_reused_vm_id_and_for_a_restored_duplicate():
    original = identity("101", CONFIGURATION)
    assert original == identity("101", CONFIGURATION.replace("4096", "2048"))
    assert original != identity("101", CONFIGURATION.replace(UUID, OTHER))
    assert original not in (identity("102", CONFIGURATION), OTHER)


def test_identity_survives_failover_to_another_vm_id_but_not_cloning():
    started = f"#{identity_tag(OTHER).replace(':', '%3A')}205\n{CONFIGURATION}"
    assert identity("205", started) == OTHER
    assert identity("206", started) not in (OTHER, identity("205", CONFIGURATION))


def test_identity_falls_back_to_the_generation_id_or_none():
    without = CONFIGURATION.replace("smbios1", "tags")
    assert identity("101", without) is None
    assert identity("101", f"vmgenid: {GENERATION}\n{without}") is not None


@pytest.mark.parametrize(
    ("agent", "may"),
    [
        ("1", True),
        ("enabled=1,type=virtio", True),
        ("1,freeze-fs=0", False),
        ("1,freeze-fs-on-backup=0", False),
        ("1,guest-fsfreeze=0", False),
        *((f"1,freeze-fs-on-backup={value}", False) for value in ("off", "no", "false", "OFF")),
    ],
)
def test_guest_is_quiesced_unless_the_agent_option_forbids_it(agent, may):
    assert may_freeze({"agent": agent}) == may


def test_option_with_a_long_run_of_spaces_is_parsed_in_linear_time():
    value = "a" + " " * 400_000 + "b"
    assert options(f"name:  {value} \n") == {"name": value}
