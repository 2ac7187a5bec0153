"""A manual sync must not send the disks or the TPM state that the VM's service keeps on the host."""

import sys

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.vms import protect_all, protect_run
from dwcp_runtime.vms.move.sync_runner import SyncFailedError, SyncRunner
from dwcp_runtime.vms.protect import discovery, host_resources
from dwcp_runtime.vms.protect.discovery import WHOLE_VM_VARIABLE, Exclusions, LocalVm, active_claims, claim_vm
from dwcp_runtime.vms.protect.libvirt import LibvirtVm

RECEIVER = "127.0.0.1:1"
SECRETS = Exclusions(disks=("vdb",), tpm=True)


@pytest.fixture
def protect(tmp_path, monkeypatch):
    """Return a function that runs `dwcp protect --once`, and returns its exclusions and the claims."""
    seen = []

    def open_vm(*args, **options):
        vm = LibvirtVm(*args, **options)
        seen.append((Exclusions(disks=tuple(vm.excluded_disks), tpm=vm.exclude_tpm), active_claims()))
        return vm

    async def list_vms():
        return [LocalVm("db", "")]

    monkeypatch.setattr(protect_run, "LibvirtVm", open_vm)
    monkeypatch.setattr(protect_all, "list_local_vms", list_vms)
    for module in (host_resources, discovery):
        monkeypatch.setattr(module, "runtime_dir", lambda: tmp_path)

    def run(*arguments):
        common = [RECEIVER, "--insecure", "--once", "--state", str(tmp_path / "state")]
        monkeypatch.setattr("sys.argv", ["dwcp", "protect", arguments[0], *common, *arguments[1:]])
        main()
        return seen.pop()

    return run


def test_manual_sync_excludes_what_the_service_excludes(protect):
    with claim_vm("db", RECEIVER, by_name=False, exclusions=SECRETS):
        assert protect("db", "--compare-all")[0] == SECRETS
        assert protect("db", "--except-disk", "vdc")[0] == Exclusions(disks=("vdc", "vdb"), tpm=True)
    assert protect("db")[0] == Exclusions()


def test_services_for_other_vms_and_receivers_exclude_nothing(protect):
    with (
        claim_vm("web", RECEIVER, by_name=True, exclusions=SECRETS),
        claim_vm("db", "elsewhere", by_name=True, exclusions=SECRETS),
    ):
        assert protect("db")[0] == Exclusions()


def test_all_publishes_the_exclusions_of_each_vm(protect):
    _, (claim,) = protect("--all", "--except", "db:vdb", "--except", "web:vdc", "--without-tpm")
    assert claim.exclusions == SECRETS


def test_empty_claim_of_the_previous_release_excludes_nothing(protect, tmp_path):
    with claim_vm("db", RECEIVER, by_name=True):
        next((tmp_path / "claims").iterdir()).write_bytes(b"")
        assert protect("db")[0] == Exclusions()


def test_sync_of_the_whole_vm_ignores_the_service(protect, monkeypatch):
    monkeypatch.setenv(WHOLE_VM_VARIABLE, "1")
    with claim_vm("db", RECEIVER, by_name=True, exclusions=SECRETS):
        assert protect("db")[0] == Exclusions()


async def test_migration_asks_for_the_whole_vm():
    program = "import json, os; print(json.dumps({'error': ' '.join(os.environ)}))"
    with pytest.raises(SyncFailedError, match=WHOLE_VM_VARIABLE):
        await SyncRunner([sys.executable, "-c", program], None, "").create_point(final=True)
