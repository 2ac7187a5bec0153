"""Links that a sender makes at a receiver open nothing that it may not reach by other names."""

import os
import subprocess

import pytest

from tests.dwcp.processes import receiving, send, start

OWN = {"recovery-points/web-1/vda.raw": b"disk", ".dwcp/notes": b"notes"}


@pytest.fixture
def store(tmp_path):
    there = tmp_path / "there"
    for name, content in OWN.items():
        (there / name).parent.mkdir(parents=True)
        (there / name).write_bytes(content)
    (tmp_path / "secret").write_bytes(b"secret")
    return there


async def run(*arguments, port):
    """Exit code and all that was said by `dwcp`. `{}` in an argument is the receiver."""
    filled = [str(each).replace("{}", f"127.0.0.1:{port}") for each in arguments]
    process = await start(*filled, "--insecure")
    output, errors = await process.communicate()
    return process.returncode, (output + errors).decode()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("leads", "name"), [("recovery-points", "lk/web-1"), (".", "lk/recovery-points/web-1"), (".dwcp", "lk")]
)
async def test_nobody_writes_reads_lists_or_removes_through_a_link_to_what_is_the_receivers(
    store, tmp_path, leads, name
):
    (tmp_path / "lk").symlink_to(leads)
    new, got = tmp_path / "new", tmp_path / "got"
    new.mkdir()
    (new / "vda.raw").write_bytes(b"mine")
    (new / "notes").write_bytes(b"mine")
    file = f"{name}/{'notes' if leads == '.dwcp' else 'vda.raw'}"
    async with receiving(store, "--readable") as receiver:
        assert (await send(tmp_path / "lk", receiver.port, "lk", "--archive")).code == 0
        for command in (
            ["send", new / "vda.raw", f"{{}}/{file}"],
            ["send", "--in-place", new / "vda.raw", f"{{}}/{file}"],
            ["send", f"{new}/", f"{{}}/{name}"],
            ["send", "--archive", "--delete", f"{new}/", f"{{}}/{name}"],
            ["get", f"{{}}/{file}", got],
            ["get", "--archive", f"{{}}/{name}", got],
            ["ls", f"{{}}/{name}"],
            ["check", f"{new}/", f"{{}}/{name}"],
            ["rm", "--recursive", f"{{}}/{name}/"] if "/" in name else ["rm", f"{{}}/{file}"],
        ):
            code, said = await run(*command, port=receiver.port)
            assert code != 0, (command, said)
            assert "vda.raw:" not in said or "disk" not in said
        for path, content in OWN.items():
            assert (store / path).read_bytes() == content
        assert {path.name for path in (store / "recovery-points").rglob("*")} == {"web-1", "vda.raw"}
        assert not any(path.is_file() for path in [got, *tmp_path.glob("got/**/*")])
        # Who has made it can remove it.
        assert (await run("rm", "{}/lk", port=receiver.port))[0] == 0
    assert not os.path.lexists(store / "lk")
    assert (store / "recovery-points/web-1/vda.raw").exists()


@pytest.mark.slow
async def test_who_gets_a_folder_gets_nothing_that_its_links_lead_to_outside(store, tmp_path):
    photos = store / "photos"
    photos.mkdir()
    (photos / "1").write_bytes(b"1")
    (photos / "copy").symlink_to("1")
    for name, leads in {"out": tmp_path / "secret", "own": "../recovery-points", "all": ".."}.items():
        (photos / name).symlink_to(leads)
    async with receiving(store, "--readable") as receiver:
        code, said = await run("get", "{}/photos", f"{tmp_path}/", port=receiver.port)
    assert code == 8, said
    got = subprocess.run(
        ["find", tmp_path / "photos", "-type", "f"], capture_output=True, text=True, check=True
    )
    assert {line.rpartition("/")[2] for line in got.stdout.splitlines()} == {"1", "copy"}
