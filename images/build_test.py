"""Builds the real images and tests their size, their reproducibility and the programs in them."""

import io
import json
import os
import subprocess
import tarfile

import pytest
import zstandard

from charts_py.contract.processes.commands import HEALTH_SCRIPT, USER_ID
from charts_py.contract.version import VERSION
from images import architecture, archive
from images.build import STATE_DIR, ImageBuilder, last_commit
from images.python_files import IMPORT_ALL_SCRIPT
from tests.worker import port

pytestmark = pytest.mark.long(seconds=60)

MAX_MEGABYTES = {"api": 60, "consensus": 90, "dwcp-network": 60, "operator": 60}

COMMIT = last_commit()


def build_images(state):
    build = ImageBuilder(
        architecture=architecture.native(), commit=COMMIT, sources=None, state=state, log=print
    )
    return {each.role.image: each for each in build.images()}


@pytest.fixture(scope="module")
def images():
    return build_images(STATE_DIR)


@pytest.fixture(scope="module")
def consensus_root(images, tmp_path_factory):
    """Unpack the consensus image, which is a superset of the other images."""
    root = tmp_path_factory.mktemp("image")
    root.chmod(0o755)
    files = archive.unpack(archive.pack(images["consensus"].image, "x"))
    for name in json.loads(files["manifest.json"])[0]["Layers"]:
        packed = zstandard.ZstdDecompressor().stream_reader(io.BytesIO(files[name]))
        with tarfile.open(fileobj=packed, mode="r|") as layer:
            layer.extraction_filter = lambda member, _: member
            layer.extractall(root)
    return root


def run_in_image(root, *command, **environment):
    """Run a command as a pod would: as the unprivileged user, with only the image's files."""
    user = f"--userspec={USER_ID}:{USER_ID}"
    return subprocess.run(
        ["/usr/sbin/chroot", user, str(root), *command],
        env={"PATH": "/usr/local/bin:/usr/bin", **environment},
        capture_output=True,
        text=True,
        check=False,
    )


def test_image_size_is_within_its_limit(images):
    for name, built in images.items():
        assert len(archive.pack(built.image, built.name)) <= MAX_MEGABYTES[name] * 1e6, name


def test_rebuild_produces_the_same_digests(images, tmp_path):
    (tmp_path / "debian").symlink_to(STATE_DIR / "debian")
    rebuilt = build_images(tmp_path)
    assert {name: each.image.digest for name, each in rebuilt.items()} == {
        name: each.image.digest for name, each in images.items()
    }


def test_images_share_all_layers_except_etcd(images):
    layers = {name: each.image.layers for name, each in images.items()}
    assert layers["api"] == layers["dwcp-network"] == layers["operator"] == layers["consensus"][:-1]


needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="chroot requires root")


@needs_root
def test_every_runtime_module_can_be_imported_in_the_image(consensus_root):
    result = run_in_image(consensus_root, "python3", "-W", "error", "-c", IMPORT_ALL_SCRIPT)
    assert result.returncode == 0, result.stderr
    assert "dwcp_runtime.node_agent.agent" in result.stdout.split()


@needs_root
@pytest.mark.parametrize(
    "command",
    ["etcd --version", "curl --version", "etcdutl version", "ls /"],
)
def test_programs_used_by_guides_and_manifests_run_in_the_image(consensus_root, command):
    result = run_in_image(consensus_root, *command.split())
    assert (result.returncode, result.stderr) == (0, "")


@needs_root
@pytest.mark.parametrize("program", ["dwcp", "dwcp-runtime"])
def test_version_in_an_image_includes_the_commit(consensus_root, program):
    result = run_in_image(consensus_root, program, "--version")
    assert (result.stdout, result.stderr) == (f"{program} {VERSION}\n", f"commit {last_commit().revision}\n")


@needs_root
def test_health_check_in_the_image_fails_when_nothing_listens(consensus_root):
    url = f"http://127.0.0.1:{port()}/ready"
    result = run_in_image(consensus_root, HEALTH_SCRIPT, NOVACRON_HEALTH_URL=url)
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr.startswith(f"unhealthy: nothing listens at {url}")


@needs_root
def test_only_tmp_is_writable_in_the_image(consensus_root):
    script = "touch /usr/lib/x /etc/x /x; touch /tmp/x && echo scratch"
    result = run_in_image(consensus_root, "bash", "-c", script)
    assert result.stdout == "scratch\n"
    assert result.stderr.count("Permission denied") == 3
