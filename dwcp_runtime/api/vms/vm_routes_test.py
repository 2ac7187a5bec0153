import asyncio
import hashlib
import json
import os
import re
import subprocess
from dataclasses import replace
from unittest.mock import ANY
from urllib.parse import quote

import pytest

from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.seal import seal
from dwcp_runtime.vms.recovery_points.thin_disk import CLUSTER
from tests.fakes.bit_rot import flip_bit
from tests.fakes.failover_script_host import QEMU
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN, READER
from tests.fakes.scrubbing import scrub

POINT = "20261222T062537.123Z"
LARGE = os.urandom(1 << 20) * 24


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


async def curl(api, path, *args, directory=None):
    """Run curl with the admin token, and return its exit code and output."""
    command = ["curl", "-sS", "-H", f"Authorization: Bearer {ADMIN.token}", *args, f"{api.base}{path}"]
    result = await asyncio.to_thread(
        subprocess.run, command, capture_output=True, text=True, timeout=50, cwd=directory
    )
    return result.returncode, result.stdout + result.stderr


async def test_vms_are_listed_as_json_and_plain_text(api, store):
    assert (await api.request("/v1/vms"))[2] == {"vms": [], "next": None, "capacity": ANY, "drill": None}
    store.seal(vm="db 1", frozen=False, not_frozen_why="no agent answers", every_seconds=None)
    store.seal(vm="web-1", every_seconds=60)
    store.stage(vm="new")
    _, _, body = await api.request("/v1/vms")
    assert [each["name"] for each in body["vms"]] == ["db 1", "new", "web-1"]
    assert (await api.request("/v1/vms?after=new"))[2]["vms"][0]["name"] == "web-1"
    db, new, web = body["vms"]
    assert (db["region"], db["newest"]["frozen"], db["why"]) == ("lab-1", False, None)
    assert (new["newest"], new["complete"]) == (None, 0)
    assert web["newest"]["instant"] == "2026-12-22T06:25:37.123000Z"
    assert web["newest"]["age"] != 0
    # Two VMs link to a runbook: one has no recovery point, and one is overdue.
    assert [each["runbook"] and each["runbook"].rpartition("/")[2] for each in (db, new, web)] == [
        None,
        "vms.md#novacronvmcopymissing",
        "vms.md#novacronvmcopylate",
    ]
    assert new["remarks"] == [new["why"]]
    _, _, text = await api.request("/v1/vms", Accept="text/plain")
    head, columns, *rows = text.splitlines()
    assert head == "VMs: 3"
    assert columns.split("  ")[1:3] == ["NAME", " LATEST RECOVERY POINT"]
    assert rows[1].split()[:7] == ["new", "-", "-", "-", "-", "-", "lab-1"]


async def test_vms_with_the_same_name_on_two_hosts_stay_separate(api, store):
    names = ("kvm-1.example", "kvm-2.example")
    uuid = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
    handles = [store.expect("db", uuid=uuid, owner=owner_of(name, names, ())) for name in names]
    for handle, name in zip(handles, names, strict=True):
        store.seal(vm=handle, disks={"vda": name.encode()}, host=name, definition=json.dumps(QEMU))
    _, _, body = await api.request("/v1/vms")
    assert [(each["name"], each["called"], each["owner"], each["uuid"]) for each in body["vms"]] == [
        ("db", "db", "kvm-1.example", uuid),
        ("db@kvm-2.example", "db", "kvm-2.example", uuid),
    ]
    _, _, text = await api.request("/v1/vms", Accept="text/plain")
    assert f"named db on its host, with the UUID {uuid}" in text
    assert "put kvm-2.example and kvm-1.example in the same `group`" in text
    path = "/v1/vms/db%40kvm-2.example"
    assert await curl(api, f"{path}/points/{POINT}/vda") == (0, "kvm-2.example")
    _, script = await curl(api, f"{path}/start?for=qemu", "-H", "Accept: text/plain")
    assert f'COPY="$API{path}/points/{POINT}"' in script
    assert f'"$API{path}/takeover"' in script
    # With the same directory, its disks would overwrite those of the other VM.
    assert "mkdir -p -m 711 db%40kvm-2.example" in script.splitlines()
    assert (await api.request(path, "DELETE", ADMIN.token))[0] == 204
    assert (await api.request("/v1/vms/db"))[2]["why"] is None


async def test_vm_details_list_complete_and_damaged_recovery_points(api, store):
    store.seal(0)
    (store.seal(1) / "vda.raw").unlink()
    status, _, body = await api.request("/v1/vms/web-1")
    assert (status, body["newest"]["point"], body["complete"]) == (200, POINT, 1)
    assert [each["point"] for each in body["points"]] == [POINT]
    assert body["damaged"] == {"20261222T062637.123Z": "vda: the disk image is missing"}
    _, _, text = await api.request("/v1/vms/web-1", Accept="text/plain")
    assert "damaged: 20261222T062637.123Z: vda: the disk image is missing" in text
    assert text.splitlines()[-1] == "Failover script: GET /v1/vms/web-1/start?for=qemu"
    status, _, body = await api.request("/v1/vms/web-2")
    assert (status, body["allowed"]) == (404, "a VM listed by GET /v1/vms")


async def test_reader_sees_that_tpm_state_exists_but_cannot_download_it(api, store):
    store.seal(firmware_state={"tpm": b"a key"})
    path = f"/v1/vms/web-1/points/{POINT}/tpm.state"
    assert (await api.request(path, token=READER.token))[0] == 403
    assert await curl(api, path) == (0, "a key")
    _, _, body = await api.request("/v1/vms", token=READER.token)
    assert body["vms"][0]["newest"]["state"] == ["tpm"]


async def test_disk_that_was_encrypted_only_at_the_source_gets_a_note(api, store):
    record, digests = store.stage()
    disks = tuple(replace(each, encrypted=each.name == "vda") for each in record.disks)
    seal(store.directory, "web-1", replace(record, disks=disks), digests)
    _, _, text = await api.request("/v1/vms", token=READER.token, Accept="text/plain")
    assert "encrypted on the source host but NOT encrypted here: vda" in text


async def test_vm_with_special_characters_in_its_name_can_be_read_and_deleted(api, store):
    for name in ("a b", "100%", "a%2Fb", "é磁", "what?#1", "a+b&after=c", "...", "$(id)'\"`"):
        store.seal(vm=name)
        path = f"/v1/vms/{quote(name, safe='')}"
        assert (await api.request(path))[2]["name"] == name
        assert (await curl(api, f"{path}/points/{POINT}/vdb")) == (0, "data")
        assert (await api.request(path, "DELETE", ADMIN.token))[0] == 204, name
        assert (await api.request("/v1/vms"))[2]["vms"] == []


async def test_failover_commit_is_idempotent_and_marks_later_points_as_diverged(api, store):
    store.seal(0)
    path = "/v1/vms/web-1/takeover"
    status, _, failover = await api.request(path, "POST", ADMIN.token)
    assert (status, failover["by"], failover["point"]) == (200, "ann", POINT)
    assert (await api.request(path, "POST", ADMIN.token, {"point": POINT}))[2] == failover
    store.seal(1)
    _, _, body = await api.request("/v1/vms/web-1")
    assert (body["newest"]["point"], body["late"], body["takeover"]) == (POINT, 1, failover)
    _, _, text = await api.request("/v1/vms", Accept="text/plain")
    assert f"failed over at {failover['at']} by ann" in text
    assert "diverged recovery points from the old source: 1" in text
    assert (await api.request(path, "DELETE", ADMIN.token))[0] == 204
    store.seal(2)
    assert (await api.request("/v1/vms/web-1"))[2]["newest"]["point"] == "20261222T062737.123Z"
    for invalid in ({"point": "yesterday"}, {"points": POINT}, [], "x"):
        assert (await api.request(path, "POST", ADMIN.token, invalid))[0] == 400


@pytest.mark.slow
async def test_raw_download_can_be_resumed_and_verified(tmp_path, monkeypatch, api, store):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    download_dir = tmp_path / "got"
    download_dir.mkdir()
    store.seal(disks={"vda": LARGE, "vdb": b"data"})
    path = f"/v1/vms/web-1/points/{POINT}"
    assert await curl(api, f"{path}/vda", "-fOJ", directory=download_dir) == (0, "")
    assert (download_dir / "vda.raw").read_bytes() == LARGE
    os.truncate(download_dir / "vda.raw", 12_345_678)
    for code in ("206", "416"):
        # The second time, the file is already complete.
        args = ("-f", "-C", "-", "-o", "vda.raw", "-w", "%{http_code}")
        assert await curl(api, f"{path}/vda", *args, directory=download_dir) == (0, code)
    assert (await curl(api, f"{path}/vdb", "-fOJ", directory=download_dir))[0] == 0
    _, sums = await curl(api, f"{path}/SHA256SUMS.txt")
    digest = hashlib.sha256(LARGE)
    assert re.fullmatch(r"# vda: read \d+% of 24 MiB", sums.splitlines()[0])
    assert f"{digest.hexdigest()}  vda.raw" in sums.splitlines()
    check = subprocess.run(["sha256sum", "-c"], input=sums, text=True, capture_output=True, cwd=download_dir)
    assert (check.returncode, check.stdout) == (0, "vda.raw: OK\nvdb.raw: OK\n")
    _, head = await curl(api, f"{path}/vda", "-I")
    for line in (f"content-length: {len(LARGE)}", "accept-ranges: bytes", "repr-digest: sha-256=:"):
        assert line in head.lower()


@pytest.mark.slow
async def test_qcow2_download_omits_empty_blocks_and_is_deterministic(tmp_path, monkeypatch, api, store):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    download_dir = tmp_path / "got"
    download_dir.mkdir()
    for vm in ("web-1", "web-2"):
        raw = store.seal(vm=vm, disks={"vda": LARGE + bytes(1 << 28) + b"data"}) / "vda.raw"
    path = f"/v1/vms/web-1/points/{POINT}"
    assert await curl(api, f"{path}/vda.qcow2", "-fOJ", directory=download_dir) == (0, "")
    thin = download_dir / "vda.qcow2"
    content = thin.read_bytes()
    assert len(LARGE) < len(content) < len(LARGE) + (1 << 20)
    # Store the second VM's identical disk as a sparse file.
    other = path.replace("web-1", "web-2")
    before = raw.stat()
    os.truncate(raw, len(LARGE))
    with raw.open("r+b") as file:
        file.seek(before.st_size - 4)
        file.write(b"data")
    os.utime(raw, ns=(before.st_atime_ns, before.st_mtime_ns))
    os.truncate(thin, 12_345_678)
    for code in ("206", "416"):
        args = ("-f", "-C", "-", "-o", "vda.qcow2", "-w", "%{http_code}")
        assert await curl(api, f"{other}/vda.qcow2", *args, directory=download_dir) == (0, code)
    assert thin.read_bytes() == content
    _, sums = await curl(api, f"{path}/SHA256SUMS-qcow2.txt")
    assert sums.splitlines()[-1] == f"{hashlib.sha256(content).hexdigest()}  vda.qcow2"
    _, head = await curl(api, f"{path}/vda.qcow2", "-I")
    for line in (f"content-length: {len(content)}", "accept-ranges: bytes", "repr-digest: sha-256=:"):
        assert line in head.lower()


async def test_if_range_does_not_resume_with_the_bytes_of_another_disk(api, store):
    """This also covers resuming a qcow2 image that was generated with a different layout."""
    store.seal(disks={"vda": LARGE})
    path, tags = f"/v1/vms/web-1/points/{POINT}", set()
    for disk in ("vda", "vda.qcow2"):
        _, head = await curl(api, f"{path}/{disk}", "-I")
        (etag,) = re.findall("(?i)etag: (.*)", head)
        tags.add(etag.strip())
    for tag in tags:
        args = ("-r", "10-", "-o", "/dev/null", "-H", f"If-Range: {tag}", "-w", "%{http_code} ")
        codes = [(await curl(api, f"{path}/{disk}", *args))[1] for disk in ("vda", "vda.qcow2")]
        assert sorted(codes) == ["200 ", "206 "]


@pytest.mark.parametrize("sums", ["SHA256SUMS.txt", "SHA256SUMS-qcow2.txt"])
async def test_reread_finds_damage_behind_a_cached_checksum(monkeypatch, api, store, sums):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.01)
    file, path = store.seal() / "vdb.raw", f"/v1/vms/web-1/points/{POINT}/{sums}"
    await curl(api, path)
    cached = await curl(api, path)
    flip_bit(file)
    assert await curl(api, path) == cached
    assert (await api.request(f"{path}?reread=true", token=READER.token))[0] == 403
    assert f"# disk vdb in recovery point {POINT} is damaged" in (await curl(api, f"{path}?reread=true"))[1]
    vm = (await api.request("/v1/vms/web-1"))[2]
    assert (list(vm["damaged"]), vm["damaged_points"]) == ([POINT], 1)
    assert vm["runbook"].endswith("vms.md#novacronvmcopydamaged")


async def test_repeated_reread_is_answered_from_the_cache(monkeypatch, api, store):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.01)
    store.seal()
    path = f"/v1/vms/web-1/points/{POINT}/SHA256SUMS.txt?reread=true"
    assert "# vda: read" in (await curl(api, path))[1]
    assert "#" not in (await curl(api, path))[1]


async def test_last_verification_is_reported_in_json_and_text(api, store):
    store.seal(0)
    assert (await api.request("/v1/vms"))[2]["vms"][0]["verified"] is None
    assert "Last verified: not yet" in (await api.request("/v1/vms/web-1", Accept="text/plain"))[2]
    scrub(store.directory)
    store.seal(1)
    vm = (await api.request("/v1/vms/web-1"))[2]
    assert [each["verified"] for each in vm["points"]] == [vm["verified"]] * 2
    text = (await api.request("/v1/vms/web-1", Accept="text/plain"))[2]
    assert f"Last verified: {vm['verified'][:19]}Z" in text


async def test_damaged_disk_gets_a_checksum_that_fails_verification(monkeypatch, api, store):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    file = store.seal() / "vdb.raw"
    before = file.stat()
    file.write_bytes(b"atad")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    for sums, name in (("SHA256SUMS-qcow2.txt", "vdb.qcow2"), ("SHA256SUMS.txt", "vdb.raw")):
        _, output = await curl(api, f"/v1/vms/web-1/points/{POINT}/{sums}")
        assert output.splitlines()[-2:] == [
            f"# disk vdb in recovery point {POINT} is damaged: "
            "4 bytes at offset 0 do not match their checksum",
            f"{'0' * 64}  {name}",
        ]


@pytest.mark.slow
async def test_client_disconnect_ends_the_download_without_an_error(caplog, api, store):
    store.seal(disks={"vda": LARGE * 4})
    path = f"/v1/vms/web-1/points/{POINT}/vda"
    assert (await curl(api, path, "-m", "0.3", "--limit-rate", "1M", "-o", "/dev/null"))[0] == 28
    assert (await curl(api, path, "-r", "0-3", "-o", "/dev/null", "-w", "%{size_download}"))[1] == "4"
    assert (await api.request("/v1/vms"))[0] == 200
    assert [record for record in caplog.records if record.levelname == "ERROR"] == []


KERNEL = ["-kernel", "it's the kernel"]


@pytest.mark.parametrize("name", ["web-1", """it's "$(id)" `id` \\ 100%"""])
async def test_failover_script_runs_unmodified_and_commits_the_failover(
    tmp_path, name, monkeypatch, api, store
):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    programs, work_dir = tmp_path / "programs", tmp_path / "here"
    programs.mkdir()
    work_dir.mkdir()
    qemu = programs / "qemu-system-x86_64"
    qemu.write_text('#!/bin/sh\nprintf "%s\\n" "$@" > arguments\n')
    qemu.chmod(0o755)
    store.seal(vm=name, definition=json.dumps([*QEMU, "-hda", "/old/b", "-name", name, *KERNEL]))
    path = f"/v1/vms/{quote(name, safe='')}"
    _, _, script = await api.request(f"{path}/start?for=qemu", token=ADMIN.token, Accept="text/plain")
    assert script.startswith("# BEFORE YOU RUN THIS SCRIPT: ")
    assert " must be off on its source host, host-1, where it was" in script.splitlines()[0]
    environment = {"PATH": f"{programs}:{os.environ['PATH']}"}

    def run_script():
        return subprocess.run(
            ["sh"], input=script, text=True, capture_output=True, cwd=work_dir, env=environment
        )

    result = await asyncio.to_thread(run_script)
    (directory,) = work_dir.iterdir()
    assert (result.returncode, result.stderr) == (1, f"This host lacks:\n- {directory}/it's the kernel\n")
    assert list(directory.iterdir()) == []
    (directory / "it's the kernel").touch()
    result = await asyncio.to_thread(run_script)
    assert result.returncode == 0, result.stderr
    assert (directory / "vdb.qcow2").read_bytes()[-CLUSTER:] == b"data".ljust(CLUSTER, b"\0")
    arguments = (directory / "arguments").read_text().splitlines()
    assert arguments[:-2] == [
        *("-m", "64", "-drive", "file=vda.qcow2,format=qcow2,if=none,id=vda"),
        *("-drive", "file=vdb.qcow2,format=qcow2,index=0,media=disk", "-name", name, *KERNEL),
    ]
    assert (await api.request(path))[2]["takeover"]["by"] == "ann"
    # The replica store recognizes the new instance's recovery points by their failover ID.
    store.seal(1, vm=name)
    assert store.seal(2, vm=name, definition=json.dumps([*QEMU, *arguments])).parent.name != "late"
    body = (await api.request(path))[2]
    assert (body["newest"]["point"][9:13], body["late"]) == ("0627", 1)


async def test_checksum_mismatch_in_a_failover_script_marks_the_point(tmp_path, monkeypatch, api, store):
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.01)
    qemu = tmp_path / "qemu-system-x86_64"
    qemu.write_text("#!/bin/sh\n")
    qemu.chmod(0o755)
    disk = store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"}) / "vda.raw"
    await curl(api, f"/v1/vms/web-1/points/{POINT}/SHA256SUMS-qcow2.txt")
    flip_bit(disk)
    _, _, script = await api.request("/v1/vms/web-1/start?for=qemu", token=ADMIN.token, Accept="text/plain")
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    result = await asyncio.to_thread(
        subprocess.run, ["sh"], input=script, text=True, capture_output=True, cwd=tmp_path, env=environment
    )
    assert (result.returncode, f"{POINT} is damaged: " in result.stderr) == (1, True)
    assert (await api.request("/v1/vms/web-1"))[2]["damaged_points"] == 1


async def test_start_route_returns_json_and_explains_invalid_requests(tmp_path, api, store):
    async def get_start(query):
        status, _, body = await api.request(f"/v1/vms/web-1/start{query}", token=ADMIN.token)
        return status, body

    assert (await get_start(""))[0] == 404
    store.stage()
    status, body = await get_start("")
    assert (status, body["error"][:47]) == (409, "'web-1' has no recovery point to fail over to: ")
    store.seal(definition=json.dumps([*QEMU, "-kernel", "/boot/linux"]), disks={"vda": b"x"})
    status, body = await get_start("")
    assert (status, body["point"], body["needs"]) == (200, POINT, ["linux"])
    assert body["commands"].startswith("# BEFORE YOU RUN THIS SCRIPT: web-1 must be off")
    assert (await get_start("?for=vmware"))[1]["allowed"] == "libvirt, qemu, kubevirt, proxmox"
    assert (await get_start("?network=a%20b"))[0] == 400
    assert (await get_start("?folder=here"))[0] == 400
    for yes in ("1", "true"):
        assert (await get_start(f"?for=qemu&atOnce={yes}"))[1][
            "allowed"
        ] == "for=libvirt, or a request without atOnce"
    assert (await get_start("?for=qemu&atOnce=0"))[0] == 200
    assert (await get_start("?for=libvirt&atOnce=yes"))[0] == 400
    assert (await get_start("?point=yesterday"))[0] == 404
    (tmp_path / f"recovery-points/web-1/{POINT}/vda.raw").write_bytes(b"y")
    status, body = await get_start(f"?point={POINT}")
    assert (status, body["allowed"]) == (409, "another recovery point")
