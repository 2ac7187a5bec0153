import asyncio
import subprocess
import sys

import pytest

from dwcp_runtime.vms.protect import virsh
from dwcp_runtime.vms.protect.libvirt import END_OWN
from dwcp_runtime.vms.protect.virsh import VirshError, answers, checked, frozen


def test_each_command_has_its_own_answer_or_refusal():
    output = "running\n//dwcp/////dwcp//<domain/>\n//dwcp//"
    errors = "error: //dwcp//\nerror: Requested operation is not valid\nerror: //dwcp//\nerror: //dwcp//\n"
    state, refused, shown = answers(output, errors, count=3)
    assert checked(state) == "running\n"
    assert checked(shown) == "<domain/>\n"
    with pytest.raises(VirshError, match=r"^libvirt: Requested operation is not valid$"):
        checked(refused)


def test_commands_that_virsh_did_not_get_to_are_no_empty_answers():
    with pytest.raises(VirshError, match=r"^libvirt: failed to connect to the hypervisor; no such socket$"):
        answers("", "error: failed to connect to the hypervisor\nerror: no such socket\n", count=2)
    with pytest.raises(VirshError, match="exited unexpectedly"):
        answers("running\n//dwcp//", "error: //dwcp//\n", count=2)


VIRSH = """\
#!/bin/sh
# Refuses to freeze what is frozen, as libvirt does.
cd {folder}
case "$*" in
  *domfsfreeze*)
    [ ! -e slow ] || cat slow
    [ ! -e frozen ] || {{ echo "error: it is frozen" >&2; exit 1; }}
    touch frozen ;;
  *domfsthaw*) rm frozen && touch thawed ;;
  *backup-dumpxml*) cat backup ;;
  *domjobabort*) rm backup ;;
esac
"""


@pytest.fixture
def host(tmp_path, monkeypatch):
    """A folder with the state of a machine that the `virsh` on the path speaks of."""
    (tmp_path / "bin").mkdir()
    virsh = tmp_path / "bin/virsh"
    virsh.write_text(VIRSH.format(folder=tmp_path))
    virsh.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:/usr/bin:/bin")
    return tmp_path


async def until(holds):
    async with asyncio.timeout(10):
        while not holds():
            await asyncio.sleep(0.01)


async def test_a_machine_is_frozen_during_the_block_and_thawed_after_it(host):
    async with frozen("web") as freeze:
        assert freeze.why_not is None
        assert (host / "frozen").exists()
    assert not (host / "frozen").exists()


async def test_a_machine_that_others_have_frozen_stays_frozen(host):
    (host / "frozen").touch()
    async with frozen("web") as freeze:
        assert freeze.why_not == "it is frozen"
    assert (host / "frozen").exists()


async def test_a_machine_that_freezes_too_late_is_thawed_then(host, monkeypatch):
    monkeypatch.setattr(virsh, "FREEZE_SECONDS", 0.1)
    subprocess.run(["mkfifo", host / "slow"], check=True)
    async with frozen("web") as freeze:
        assert "did not freeze" in freeze.why_not
    (host / "slow").write_text("")
    await until((host / "thawed").exists)
    assert not (host / "frozen").exists()


DIES = """
import asyncio, os, signal
from dwcp_runtime.vms.protect.virsh import frozen
async def main():
    async with frozen("web") as freeze:
        assert freeze.why_not is None
        os.kill(os.getpid(), signal.SIGKILL)
asyncio.run(main())
"""


async def test_what_a_killed_process_has_frozen_is_thawed(host):
    assert (await asyncio.to_thread(subprocess.run, [sys.executable, "-c", DIES])).returncode == -9
    await until(lambda: not (host / "frozen").exists())


@pytest.mark.parametrize(("served_at", "ends"), [("/ours/dwcp-nbd", True), ("/theirs/nbd", False)])
def test_the_will_of_a_killed_process_ends_its_own_backup_alone(host, served_at, ends):
    (host / "backup").write_text(f"<domainbackup><server socket='{served_at}'/></domainbackup>")
    subprocess.run([*END_OWN, "web", "/ours/dwcp-nbd"])
    assert (host / "backup").exists() != ends
