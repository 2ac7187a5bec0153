import hashlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from charts_py.contract.program.user_error import UserError
from images import debian_mirror
from images.architecture import ARCHITECTURES
from images.debian_mirror import (
    EXCLUDED_PACKAGES,
    REQUIRED_PACKAGES,
    Mirror,
    PackageList,
    Pin,
    sources_from_targets,
)

PACKAGE_LISTS_DIR = Path(__file__).with_name("packages")


def committed_list(arch):
    file = PACKAGE_LISTS_DIR / f"{arch}.txt"
    return debian_mirror.parse(file.read_text(), file.name)


def test_package_list_round_trips_through_render_and_parse():
    pins = (
        Pin(name="bash", version="5.2-1+b1", digest="a" * 64),
        Pin(name="sed", version="1:4", digest="0" * 64),
    )
    packages = PackageList(timestamp="20261221T023000Z", pins=pins)
    assert debian_mirror.parse(debian_mirror.render(packages, "amd64"), "amd64.txt") == packages


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("bash 5.2 sha256:aa\n", "x.txt: the line `# Archive of DATE` is missing; run: make lock-images"),
        (
            "# Archive of 20261221T023000Z\nbash 5.2\n",
            "x.txt:2: expected `name version sha256:digest`, found: bash 5.2",
        ),
    ],
)
def test_malformed_package_list_reports_file_and_problem(text, message):
    with pytest.raises(UserError) as caught:
        debian_mirror.parse(text, "x.txt")
    assert message in str(caught.value)


def test_excluded_packages_are_not_selected_for_installation():
    simulation = (
        "Inst bash (5.2-1 Debian:13.1 [amd64])\nInst dpkg (1.22 Debian:13.1 [amd64])\nConf bash (5.2-1)\n"
    )
    assert debian_mirror.packages_to_install(simulation) == [("bash", "5.2-1")]


def test_both_architectures_lock_the_same_packages():
    names = [[pin.name for pin in committed_list(arch).pins] for arch in ARCHITECTURES]
    assert names[0] == names[1]
    assert set(REQUIRED_PACKAGES) <= set(names[0])
    assert not set(EXCLUDED_PACKAGES) & set(names[0])


def test_sources_use_local_debian_mirrors_with_the_images_release():
    text = sources_from_targets(
        "http://mirror.example/debian/ bookworm Debian\n"
        "http://mirror.example/debian/ bookworm-updates Debian\n"
        "http://mirror.example/security/ bookworm-security Debian\n"
        "http://other.example/node nodistro . nodistro\n"
        "http://other.example/linux/debian/ bookworm Docker\n"
    )
    stanzas = [dict(line.split(": ") for line in each.splitlines()) for each in text.split("\n\n")]
    assert [(each["URIs"], each["Suites"]) for each in stanzas] == [
        ("http://mirror.example/debian/", "trixie"),
        ("http://mirror.example/debian/", "trixie-updates"),
        ("http://mirror.example/security/", "trixie-security"),
    ]


def test_missing_debian_mirror_error_suggests_a_sources_file():
    with pytest.raises(
        UserError, match=r"no Debian mirror .*; run `apt-get update`, or pass an apt sources file for trixie"
    ):
        sources_from_targets("http://mirror.example/ubuntu noble Ubuntu\n")


def test_missing_sources_file_is_named_in_the_error(tmp_path, monkeypatch):
    monkeypatch.setattr(debian_mirror, "KEYRING", tmp_path)
    monkeypatch.setattr(debian_mirror.shutil, "which", lambda _: "/usr/bin/apt-get")
    file = tmp_path / "typo.sources"
    mirror = Mirror(directory=tmp_path, architecture=ARCHITECTURES["amd64"], sources=file, log=print)
    with pytest.raises(
        UserError, match=r"typo\.sources: No such file or directory; pass an apt sources file"
    ):
        mirror.newest()


def test_concurrent_builds_never_run_apt_at_the_same_time(tmp_path, monkeypatch):
    content, running = b"a package", threading.Lock()

    def apt(*command, cwd=None, **_):
        assert running.acquire(blocking=False), "apt-get was started twice in one directory"
        time.sleep(0.01)
        if "download" in command:
            (cwd / "bash_1_amd64.deb").write_bytes(content)
        running.release()
        return ""

    monkeypatch.setattr(debian_mirror, "check_output", apt)
    monkeypatch.setattr(debian_mirror, "KEYRING", tmp_path)
    monkeypatch.setattr(debian_mirror.shutil, "which", lambda _: "/usr/bin/apt-get")
    package_list = PackageList(
        timestamp="20261221T000000Z",
        pins=(Pin(name="bash", version="1", digest=hashlib.sha256(content).hexdigest()),),
    )

    def build(_):
        mirror = Mirror(
            directory=tmp_path / "debian",
            architecture=ARCHITECTURES["amd64"],
            sources=tmp_path / "debian.sources",
            log=lambda _: None,
        )
        return [data for _, data in mirror.packages(package_list)]

    (tmp_path / "debian.sources").touch()
    with ThreadPoolExecutor(4) as builds:
        assert list(builds.map(build, range(4))) == [[content]] * 4
