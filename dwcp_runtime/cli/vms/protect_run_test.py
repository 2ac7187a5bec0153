from datetime import UTC, datetime

import pytest

from dwcp_runtime.cli.vms.protect_run import Teller, own_memory
from dwcp_runtime.vms.protect.disk_source import Memory
from dwcp_runtime.vms.protect.point_in_time import Kept, View, ViewedDisk


@pytest.fixture
def begins(capsys):
    """What is said of a machine when a copy of it begins."""
    teller = Teller("web-1", as_json=False)

    def said(*, first=False, not_frozen_why=None, kept=None, **disks):
        """Disks that are as usual but for what is told of them."""
        usual = {"connections": (), "changes": "changes"}
        view = View(
            instant=datetime.now(UTC),
            uuid=None,
            disks=tuple(ViewedDisk(name=name, **{**usual, **facts}) for name, facts in disks.items()),
            hypervisor="libvirt",
            definition="<domain/>",
            not_frozen_why=not_frozen_why,
            given_up=None,
            kept=kept or Kept(),
        )
        teller.begun(view, Memory(mark=None if first else "old"))
        return capsys.readouterr().err

    return said


@pytest.mark.parametrize(
    ("facts", "told"),
    [
        ({"first": True, "vda": {"changes": None}}, "web-1: starting the initial sync of all disks"),
        ({"first": True}, "before you run `virsh snapshot-revert`, delete the VM's checkpoints"),
        ({"vda": {"changes": None}, "vdb": {"changes": None}}, "changed blocks of vda, vdb are unknown"),
        ({"vdb": {"remembers": False}}, "web-1: every sync reads vdb in full"),
        ({"not_frozen_why": "no guest agent runs"}, "not quiesced: no guest agent runs"),
    ],
)
def test_what_is_not_as_usual_is_said_when_a_copy_begins(begins, facts, told):
    assert begins(vda={}) == ""
    assert told in begins(**{"vda": {}, **facts})


def test_what_copies_show_or_lack_is_said_when_protection_begins_and_when_it_changes(begins):
    vda = {"encrypted": True}
    assert "web-1: vda: encrypted on this host, but NOT in the recovery points" in begins(vda=vda)
    assert begins(vda=vda) == ""
    said = begins(vda=vda, kept=Kept(missing=("the TPM state: why",)))
    assert said == "dwcp: web-1: recovery points do not include the TPM state: why\n"
    said = begins(vda=vda, kept=Kept(contents={"tpm": b"a key"}))
    assert "--without-tpm" in said
    assert "a key" not in said


def test_two_machines_of_one_name_behind_two_sockets_have_a_memory_each(tmp_path):
    released = tmp_path / "db@there"
    one, two = tmp_path / "1.qmp", tmp_path / "2.qmp"
    assert not own_memory(released, one).exists()
    released.write_text("of one")
    assert own_memory(released, one).read_text() == "of one"
    own_memory(released, one).unlink()
    own_memory(released, one).write_text("newer")
    assert own_memory(released, one).read_text() == "newer"
    assert own_memory(released, one) != own_memory(released, two)
