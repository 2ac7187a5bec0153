"""Real images: what they weigh, that they are made again as they were, and that they work."""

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
from images.build import STATE, Build, last_commit
from images.python_files import IMPORT_ALL
from tests.worker import port

pytestmark = pytest.mark.long(seconds=60)

MOST_MEGABYTES = {"api": 60, "consensus": 90, "dwcp-network": 60, "operator": 60}

COMMIT = last_commit()


def built(state):
    build = Build(architecture=architecture.own(), commit=COMMIT, sources=None, state=state, say=print)
    return {each.role.image: each for each in build.images()}


@pytest.fixture(scope="module")
def images():
    return built(STATE)


@pytest.fixture(scope="module")
def consensus(images, tmp_path_factory):
    """The files of the consensus members' image, which has all that the others have."""
    root = tmp_path_factory.mktemp("image")
    root.chmod(0o755)
    files = archive.unpacked(archive.pack(images["consensus"].image, "x"))
    for name in json.loads(files["manifest.json"])[0]["Layers"]:
        packed = zstandard.ZstdDecompressor().stream_reader(io.BytesIO(files[name]))
        with tarfile.open(fileobj=packed, mode="r|") as layer:
            layer.extraction_filter = lambda member, _: member
            layer.extractall(root)
    return root


def run(root, *command, **environment):
    """Run a command as a pod does: as nobody in particular, with nothing but the image."""
    user = f"--userspec={USER_ID}:{USER_ID}"
    return subprocess.run(
        ["/usr/sbin/chroot", user, str(root), *command],
        env={"PATH": "/usr/local/bin:/usr/bin", **environment},
        capture_output=True,
        text=True,
        check=False,
    )


def test_an_image_is_small_enough_to_start_soon(images):
    for name, each in images.items():
        assert len(archive.pack(each.image, each.name)) <= MOST_MEGABYTES[name] * 1e6, name


def test_a_second_build_makes_the_same_images(images, tmp_path):
    (tmp_path / "debian").symlink_to(STATE / "debian")
    again = built(tmp_path)
    assert {name: each.image.digest for name, each in again.items()} == {
        name: each.image.digest for name, each in images.items()
    }


def test_the_roles_share_all_but_etcd(images):
    layers = {name: each.image.layers for name, each in images.items()}
    assert layers["api"] == layers["dwcp-network"] == layers["operator"] == layers["consensus"][:-1]


needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a program another root folder")


@needs_root
def test_every_module_of_the_runtime_finds_what_it_imports(consensus):
    done = run(consensus, "python3", "-W", "error", "-c", IMPORT_ALL)
    assert done.returncode == 0, done.stderr
    assert "dwcp_runtime.node_agent.agent" in done.stdout.split()


@needs_root
@pytest.mark.parametrize(
    "command",
    ["etcd --version", "curl --version", "etcdutl version", "ls /"],
)
def test_the_programs_of_the_guide_and_of_the_tree_run(consensus, command):
    done = run(consensus, *command.split())
    assert (done.returncode, done.stderr) == (0, "")


@needs_root
@pytest.mark.parametrize("program", ["dwcp", "dwcp-runtime"])
def test_version_in_an_image_includes_the_commit(consensus, program):
    done = run(consensus, program, "--version")
    assert (done.stdout, done.stderr) == (f"{program} {VERSION}\n", f"commit {last_commit().revision}\n")


@needs_root
def test_a_pods_health_is_asked_inside_it(consensus):
    url = f"http://127.0.0.1:{port()}/ready"
    done = run(consensus, HEALTH_SCRIPT, NOVACRON_HEALTH_URL=url)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.startswith(f"unhealthy: nothing listens at {url}")


@needs_root
def test_nothing_is_written_but_scratch_files(consensus):
    written = "touch /usr/lib/x /etc/x /x; touch /tmp/x && echo scratch"
    done = run(consensus, "bash", "-c", written)
    assert done.stdout == "scratch\n"
    assert done.stderr.count("Permission denied") == 3
