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
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN, READER
from tests.fakes.scrubbing import scrub

POINT = "20261222T062537.123Z"
LARGE = os.urandom(1 << 20) * 24


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


async def curl(place, path, *words, folder=None):
    """Exit code and output, as somebody gets it who may do all."""
    command = ["curl", "-sS", "-H", f"Authorization: Bearer {ADMIN.token}", *words, f"{place.base}{path}"]
    done = await asyncio.to_thread(
        subprocess.run, command, capture_output=True, text=True, timeout=50, cwd=folder
    )
    return done.returncode, done.stdout + done.stderr


async def test_machines_are_listed_for_programs_and_for_people(place, store):
    assert (await place.ask("/v1/vms"))[2] == {"vms": [], "next": None, "capacity": ANY, "drill": None}
    store.seal(vm="db 1", frozen=False, not_frozen_why="no agent answers", every_seconds=None)
    store.seal(vm="web-1", every_seconds=60)
    store.bring(vm="new")
    _, _, told = await place.ask("/v1/vms")
    assert [each["name"] for each in told["vms"]] == ["db 1", "new", "web-1"]
    assert (await place.ask("/v1/vms?after=new"))[2]["vms"][0]["name"] == "web-1"
    db, new, web = told["vms"]
    assert (db["region"], db["newest"]["frozen"], db["why"]) == ("lab-1", False, None)
    assert (new["newest"], new["complete"]) == (None, 0)
    assert web["newest"]["instant"] == "2026-12-22T06:25:37.123000Z"
    assert web["newest"]["age"] != 0
    # Both lead to a page: one copy is missing, and one is old.
    assert [each["runbook"] and each["runbook"].rpartition("/")[2] for each in (db, new, web)] == [
        None,
        "novacron-vm-copy-missing.md",
        "novacron-vm-copy-late.md",
    ]
    assert new["remarks"] == [new["why"]]
    _, _, page = await place.ask("/v1/vms", Accept="text/plain")
    head, columns, *rows = page.splitlines()
    assert head == "VMs: 3"
    assert columns.split("  ")[1:3] == ["NAME", " LATEST RECOVERY POINT"]
    assert rows[1].split()[:7] == ["new", "-", "-", "-", "-", "-", "lab-1"]


async def test_two_machines_of_one_name_are_shown_and_started_as_two(place, store):
    names = ("kvm-1.example", "kvm-2.example")
    uuid = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
    handles = [store.expect("db", uuid=uuid, owner=owner_of(name, names, ())) for name in names]
    for handle, name in zip(handles, names, strict=True):
        store.seal(vm=handle, disks={"vda": name.encode()}, host=name, definition=json.dumps(QEMU))
    _, _, told = await place.ask("/v1/vms")
    assert [(each["name"], each["called"], each["owner"], each["uuid"]) for each in told["vms"]] == [
        ("db", "db", "kvm-1.example", uuid),
        ("db@kvm-2.example", "db", "kvm-2.example", uuid),
    ]
    _, _, page = await place.ask("/v1/vms", Accept="text/plain")
    assert f"named db on its host, with the UUID {uuid}" in page
    assert "put kvm-2.example and kvm-1.example in the same `group`" in page
    path = "/v1/vms/db%40kvm-2.example"
    assert await curl(place, f"{path}/points/{POINT}/vda") == (0, "kvm-2.example")
    _, script = await curl(place, f"{path}/start?for=qemu", "-H", "Accept: text/plain")
    assert f'COPY="$API{path}/points/{POINT}"' in script
    assert f'"$API{path}/takeover"' in script
    # Its disks would replace those of the other one.
    assert "mkdir -p -m 711 db%40kvm-2.example" in script.splitlines()
    assert (await place.ask(path, "DELETE", ADMIN.token))[0] == 204
    assert (await place.ask("/v1/vms/db"))[2]["why"] is None


async def test_one_machine_is_shown_with_all_its_copies(place, store):
    store.seal(0)
    (store.seal(1) / "vda.raw").unlink()
    status, _, told = await place.ask("/v1/vms/web-1")
    assert (status, told["newest"]["point"], told["complete"]) == (200, POINT, 1)
    assert [each["point"] for each in told["points"]] == [POINT]
    assert told["damaged"] == {"20261222T062637.123Z": "vda: the disk image is missing"}
    _, _, page = await place.ask("/v1/vms/web-1", Accept="text/plain")
    assert "damaged: 20261222T062637.123Z: vda: the disk image is missing" in page
    assert page.splitlines()[-1] == "Failover script: GET /v1/vms/web-1/start?for=qemu"
    status, _, told = await place.ask("/v1/vms/web-2")
    assert (status, told["allowed"]) == (404, "a VM listed by GET /v1/vms")


async def test_of_what_a_machine_keeps_beside_its_disks_readers_learn_only_that_it_is_there(place, store):
    store.seal(kept={"tpm": b"a key"})
    path = f"/v1/vms/web-1/points/{POINT}/tpm.state"
    assert (await place.ask(path, token=READER.token))[0] == 403
    assert await curl(place, path) == (0, "a key")
    _, _, told = await place.ask("/v1/vms", token=READER.token)
    assert told["vms"][0]["newest"]["state"] == ["tpm"]


async def test_a_disk_that_was_encrypted_at_its_host_and_is_not_here_is_told_of(place, store):
    found, digests = store.bring()
    disks = tuple(replace(each, encrypted=each.name == "vda") for each in found.disks)
    seal(store.folder, "web-1", replace(found, disks=disks), digests)
    _, _, page = await place.ask("/v1/vms", token=READER.token, Accept="text/plain")
    assert "encrypted on the source host but NOT encrypted here: vda" in page


async def test_every_name_that_a_machine_can_have_is_found_and_forgotten(place, store):
    for name in ("a b", "100%", "a%2Fb", "é磁", "what?#1", "a+b&after=c", "...", "$(id)'\"`"):
        store.seal(vm=name)
        path = f"/v1/vms/{quote(name, safe='')}"
        assert (await place.ask(path))[2]["name"] == name
        assert (await curl(place, f"{path}/points/{POINT}/vdb")) == (0, "data")
        assert (await place.ask(path, "DELETE", ADMIN.token))[0] == 204, name
        assert (await place.ask("/v1/vms"))[2]["vms"] == []


async def test_whoever_starts_a_copy_says_so_once_and_later_ones_are_shown_beside(place, store):
    store.seal(0)
    path = "/v1/vms/web-1/takeover"
    status, _, taken = await place.ask(path, "POST", ADMIN.token)
    assert (status, taken["by"], taken["point"]) == (200, "ann", POINT)
    assert (await place.ask(path, "POST", ADMIN.token, {"point": POINT}))[2] == taken
    store.seal(1)
    _, _, told = await place.ask("/v1/vms/web-1")
    assert (told["newest"]["point"], told["late"], told["takeover"]) == (POINT, 1, taken)
    _, _, page = await place.ask("/v1/vms", Accept="text/plain")
    assert f"failed over at {taken['at']} by ann" in page
    assert "diverged recovery points from the old source: 1" in page
    assert (await place.ask(path, "DELETE", ADMIN.token))[0] == 204
    store.seal(2)
    assert (await place.ask("/v1/vms/web-1"))[2]["newest"]["point"] == "20261222T062737.123Z"
    for body in ({"point": "yesterday"}, {"points": POINT}, [], "x"):
        assert (await place.ask(path, "POST", ADMIN.token, body))[0] == 400


@pytest.mark.slow
async def test_a_download_that_was_cut_goes_on_and_is_checked(tmp_path, monkeypatch, place, store):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
    got = tmp_path / "got"
    got.mkdir()
    store.seal(disks={"vda": LARGE, "vdb": b"data"})
    path = f"/v1/vms/web-1/points/{POINT}"
    assert await curl(place, f"{path}/vda", "-fOJ", folder=got) == (0, "")
    assert (got / "vda.raw").read_bytes() == LARGE
    os.truncate(got / "vda.raw", 12_345_678)
    for code in ("206", "416"):
        # The second time nothing is missing.
        words = ("-f", "-C", "-", "-o", "vda.raw", "-w", "%{http_code}")
        assert await curl(place, f"{path}/vda", *words, folder=got) == (0, code)
    assert (await curl(place, f"{path}/vdb", "-fOJ", folder=got))[0] == 0
    _, told = await curl(place, f"{path}/SHA256SUMS.txt")
    digest = hashlib.sha256(LARGE)
    assert re.fullmatch(r"# vda: read \d+% of 24 MiB", told.splitlines()[0])
    assert f"{digest.hexdigest()}  vda.raw" in told.splitlines()
    check = subprocess.run(["sha256sum", "-c"], input=told, text=True, capture_output=True, cwd=got)
    assert (check.returncode, check.stdout) == (0, "vda.raw: OK\nvdb.raw: OK\n")
    _, head = await curl(place, f"{path}/vda", "-I")
    for line in (f"content-length: {len(LARGE)}", "accept-ranges: bytes", "repr-digest: sha-256=:"):
        assert line in head.lower()


@pytest.mark.slow
async def test_a_thin_disk_has_only_data_and_is_the_same_from_every_store(
    tmp_path, monkeypatch, place, store
):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
    got = tmp_path / "got"
    got.mkdir()
    for vm in ("web-1", "web-2"):
        raw = store.seal(vm=vm, disks={"vda": LARGE + bytes(1 << 28) + b"data"}) / "vda.raw"
    path = f"/v1/vms/web-1/points/{POINT}"
    assert await curl(place, f"{path}/vda.qcow2", "-fOJ", folder=got) == (0, "")
    thin = got / "vda.qcow2"
    content = thin.read_bytes()
    assert len(LARGE) < len(content) < len(LARGE) + (1 << 20)
    # The other one has the same disk in a file with holes.
    other = path.replace("web-1", "web-2")
    before = raw.stat()
    os.truncate(raw, len(LARGE))
    with raw.open("r+b") as file:
        file.seek(before.st_size - 4)
        file.write(b"data")
    os.utime(raw, ns=(before.st_atime_ns, before.st_mtime_ns))
    os.truncate(thin, 12_345_678)
    for code in ("206", "416"):
        words = ("-f", "-C", "-", "-o", "vda.qcow2", "-w", "%{http_code}")
        assert await curl(place, f"{other}/vda.qcow2", *words, folder=got) == (0, code)
    assert thin.read_bytes() == content
    _, told = await curl(place, f"{path}/SHA256SUMS-qcow2.txt")
    assert told.splitlines()[-1] == f"{hashlib.sha256(content).hexdigest()}  vda.qcow2"
    _, head = await curl(place, f"{path}/vda.qcow2", "-I")
    for line in (f"content-length: {len(content)}", "accept-ranges: bytes", "repr-digest: sha-256=:"):
        assert line in head.lower()


async def test_nothing_goes_on_with_the_bytes_of_another_disk(place, store):
    """Also not where a thin disk goes on that was made by another layout."""
    store.seal(disks={"vda": LARGE})
    path, tags = f"/v1/vms/web-1/points/{POINT}", set()
    for disk in ("vda", "vda.qcow2"):
        _, head = await curl(place, f"{path}/{disk}", "-I")
        (own,) = re.findall("(?i)etag: (.*)", head)
        tags.add(own.strip())
    for tag in tags:
        words = ("-r", "10-", "-o", "/dev/null", "-H", f"If-Range: {tag}", "-w", "%{http_code} ")
        codes = [(await curl(place, f"{path}/{disk}", *words))[1] for disk in ("vda", "vda.qcow2")]
        assert sorted(codes) == ["200 ", "206 "]


@pytest.mark.parametrize("sums", ["SHA256SUMS.txt", "SHA256SUMS-qcow2.txt"])
async def test_reread_finds_damage_behind_a_cached_checksum(monkeypatch, place, store, sums):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.01)
    file, path = store.seal() / "vdb.raw", f"/v1/vms/web-1/points/{POINT}/{sums}"
    await curl(place, path)
    cached = await curl(place, path)
    flip_bit(file)
    assert await curl(place, path) == cached
    assert (await place.ask(f"{path}?reread=true", token=READER.token))[0] == 403
    assert f"# disk vdb in recovery point {POINT} is damaged" in (await curl(place, f"{path}?reread=true"))[1]
    vm = (await place.ask("/v1/vms/web-1"))[2]
    assert (list(vm["damaged"]), vm["damaged_points"]) == ([POINT], 1)
    assert vm["runbook"].endswith("novacron-vm-copy-damaged.md")


async def test_repeated_reread_is_answered_from_the_cache(monkeypatch, place, store):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.01)
    store.seal()
    path = f"/v1/vms/web-1/points/{POINT}/SHA256SUMS.txt?reread=true"
    assert "# vda: read" in (await curl(place, path))[1]
    assert "#" not in (await curl(place, path))[1]


async def test_last_verification_is_reported_in_json_and_text(place, store):
    store.seal(0)
    assert (await place.ask("/v1/vms"))[2]["vms"][0]["verified"] is None
    assert "Last verified: not yet" in (await place.ask("/v1/vms/web-1", Accept="text/plain"))[2]
    scrub(store.folder)
    store.seal(1)
    vm = (await place.ask("/v1/vms/web-1"))[2]
    assert [each["verified"] for each in vm["points"]] == [vm["verified"]] * 2
    page = (await place.ask("/v1/vms/web-1", Accept="text/plain"))[2]
    assert f"Last verified: {vm['verified'][:19]}Z" in page


async def test_a_disk_that_is_damaged_fails_its_check(monkeypatch, place, store):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
    file = store.seal() / "vdb.raw"
    before = file.stat()
    file.write_bytes(b"atad")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    for sums, name in (("SHA256SUMS-qcow2.txt", "vdb.qcow2"), ("SHA256SUMS.txt", "vdb.raw")):
        _, told = await curl(place, f"/v1/vms/web-1/points/{POINT}/{sums}")
        assert told.splitlines()[-2:] == [
            f"# disk vdb in recovery point {POINT} is damaged: "
            "4 bytes at offset 0 do not match their checksum",
            f"{'0' * 64}  {name}",
        ]


@pytest.mark.slow
async def test_a_client_that_goes_away_ends_the_download_and_leaves_no_fault(caplog, place, store):
    store.seal(disks={"vda": LARGE * 4})
    path = f"/v1/vms/web-1/points/{POINT}/vda"
    assert (await curl(place, path, "-m", "0.3", "--limit-rate", "1M", "-o", "/dev/null"))[0] == 28
    assert (await curl(place, path, "-r", "0-3", "-o", "/dev/null", "-w", "%{size_download}"))[1] == "4"
    assert (await place.ask("/v1/vms"))[0] == 200
    assert [record for record in caplog.records if record.levelname == "ERROR"] == []


QEMU = ["qemu-system-x86_64", "-m", "64", "-drive", "file=/old/a.qcow2,if=none,id=vda"]
KERNEL = ["-kernel", "it's the kernel"]


@pytest.mark.parametrize("name", ["web-1", """it's "$(id)" `id` \\ 100%"""])
async def test_the_commands_that_start_a_copy_are_run_as_they_are(tmp_path, name, monkeypatch, place, store):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.05)
    programs, here = tmp_path / "programs", tmp_path / "here"
    programs.mkdir()
    here.mkdir()
    qemu = programs / "qemu-system-x86_64"
    qemu.write_text('#!/bin/sh\nprintf "%s\\n" "$@" > arguments\n')
    qemu.chmod(0o755)
    store.seal(vm=name, definition=json.dumps([*QEMU, "-hda", "/old/b", "-name", name, *KERNEL]))
    path = f"/v1/vms/{quote(name, safe='')}"
    _, _, script = await place.ask(f"{path}/start?for=qemu", token=ADMIN.token, Accept="text/plain")
    assert script.startswith("# BEFORE YOU RUN THIS SCRIPT: ")
    assert " must be off on its source host, host-1, where it was" in script.splitlines()[0]
    environment = {"PATH": f"{programs}:{os.environ['PATH']}"}

    def pasted():
        return subprocess.run(["sh"], input=script, text=True, capture_output=True, cwd=here, env=environment)

    done = await asyncio.to_thread(pasted)
    (folder,) = here.iterdir()
    assert (done.returncode, done.stderr) == (1, f"This host lacks:\n- {folder}/it's the kernel\n")
    assert list(folder.iterdir()) == []
    (folder / "it's the kernel").touch()
    done = await asyncio.to_thread(pasted)
    assert done.returncode == 0, done.stderr
    assert (folder / "vdb.qcow2").read_bytes()[-CLUSTER:] == b"data".ljust(CLUSTER, b"\0")
    arguments = (folder / "arguments").read_text().splitlines()
    assert arguments[:-2] == [
        *("-m", "64", "-drive", "file=vda.qcow2,format=qcow2,if=none,id=vda"),
        *("-drive", "file=vdb.qcow2,format=qcow2,index=0,media=disk", "-name", name, *KERNEL),
    ]
    assert (await place.ask(path))[2]["takeover"]["by"] == "ann"
    # By its mark the store knows the copies of the machine that was started.
    store.seal(1, vm=name)
    assert store.seal(2, vm=name, definition=json.dumps([*QEMU, *arguments])).parent.name != "late"
    told = (await place.ask(path))[2]
    assert (told["newest"]["point"][9:13], told["late"]) == ("0627", 1)


async def test_checksum_mismatch_in_a_failover_script_marks_the_point(tmp_path, monkeypatch, place, store):
    monkeypatch.setattr(sha256_sums, "LOOK_SECONDS", 0.01)
    qemu = tmp_path / "qemu-system-x86_64"
    qemu.write_text("#!/bin/sh\n")
    qemu.chmod(0o755)
    disk = store.seal(definition=json.dumps(QEMU), disks={"vda": b"data"}) / "vda.raw"
    await curl(place, f"/v1/vms/web-1/points/{POINT}/SHA256SUMS-qcow2.txt")
    flip_bit(disk)
    _, _, script = await place.ask("/v1/vms/web-1/start?for=qemu", token=ADMIN.token, Accept="text/plain")
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = await asyncio.to_thread(
        subprocess.run, ["sh"], input=script, text=True, capture_output=True, cwd=tmp_path, env=environment
    )
    assert (done.returncode, f"{POINT} is damaged: " in done.stderr) == (1, True)
    assert (await place.ask("/v1/vms/web-1"))[2]["damaged_points"] == 1


async def test_how_to_start_is_told_to_programs_and_what_can_t_be_done_in_words(tmp_path, place, store):
    async def ask(query):
        status, _, told = await place.ask(f"/v1/vms/web-1/start{query}", token=ADMIN.token)
        return status, told

    assert (await ask(""))[0] == 404
    store.bring()
    status, told = await ask("")
    assert (status, told["error"][:47]) == (409, "'web-1' has no recovery point to fail over to: ")
    store.seal(definition=json.dumps([*QEMU, "-kernel", "/boot/linux"]), disks={"vda": b"x"})
    status, told = await ask("")
    assert (status, told["point"], told["needs"]) == (200, POINT, ["linux"])
    assert told["commands"].startswith("(\nset -eu\n")
    assert (await ask("?for=vmware"))[1]["allowed"] == "libvirt, qemu, kubevirt, proxmox"
    assert (await ask("?network=a%20b"))[0] == 400
    assert (await ask("?folder=here"))[0] == 400
    for yes in ("1", "true", "Yes", "on"):
        assert (await ask(f"?for=qemu&atOnce={yes}"))[1][
            "allowed"
        ] == "for=libvirt, or a request without atOnce"
    assert (await ask("?for=qemu&atOnce=off"))[0] == 200
    assert (await ask("?point=yesterday"))[0] == 404
    (tmp_path / f"recovery-points/web-1/{POINT}/vda.raw").write_bytes(b"y")
    status, told = await ask(f"?point={POINT}")
    assert (status, told["allowed"]) == (409, "another recovery point")
