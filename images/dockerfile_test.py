"""The Dockerfile's targets have the same settings as the images of `novacron images`."""

import json
import os
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from charts_py.contract.processes.commands import HEALTH_SCRIPT, HEALTH_VARIABLE, USER_ID
from charts_py.contract.version import VERSION
from images.architecture import ARCHITECTURES
from images.build import CHECKOUT, ETCD_PROGRAMS, ROLES, Commit, image_config
from tests.repository import program_output
from tests.worker import port
from tools.fetch_test_packages import DOCKERFILE_INPUTS

REVISION = "5e" * 20
BY_NAME = {role.image: role for role in ROLES}


def instructions(target):
    """Return the keyword and arguments of each instruction of a stage, after those of its parents."""
    stages = {}
    for line in (CHECKOUT / "Dockerfile").read_text().replace("\\\n", " ").splitlines():
        keyword, _, arguments = line.partition(" ")
        if keyword == "FROM":
            parent, _, name = arguments.split()
            stage = stages[name] = [*stages.get(parent, [("FROM", parent)])]
        elif stages and keyword.isupper():
            stage.append((keyword, arguments))
    return stages[target]


def expected(role):
    """Return the user, entry point and environment of the builder's image. PATH depends on the base."""
    image = image_config(role, ARCHITECTURES["amd64"], VERSION, Commit(revision=REVISION, created=""))
    environment = {f"{name}={value}" for name, value in image.environment.items() if name != "PATH"}
    return f"{image.user}:{image.user}", list(image.entrypoint), environment


def without_path(variables):
    return {each for each in variables if not each.startswith("PATH=")}


@pytest.mark.parametrize("target", BY_NAME)
def test_target_has_the_user_entry_point_and_health_check_of_the_image_builder(target):
    stage = instructions(target)
    last = dict(stage)
    variables = [each for keyword, arguments in stage if keyword == "ENV" for each in shlex.split(arguments)]
    assert (last["USER"], json.loads(last["ENTRYPOINT"]), without_path(variables)) == expected(
        BY_NAME[target]
    )
    assert (last["FROM"], last["WORKDIR"]) == ("${BASE}", "/")
    copied = [each for keyword, arguments in stage if keyword == "COPY" for each in arguments.split()]
    assert HEALTH_SCRIPT in copied
    assert all(f"/out/{name}" in copied for name in ETCD_PROGRAMS) == BY_NAME[target].etcd


@pytest.fixture(scope="module")
def buildah(tmp_path_factory):
    """The buildah command, with its own storage that holds the image localhost/base."""
    if os.geteuid() != 0 or not (DOCKERFILE_INPUTS / "base.tar").exists():
        pytest.skip("needs root, and the base image from: python -m tools.fetch_test_packages")
    storage = tmp_path_factory.mktemp("buildah")
    command = ("buildah", "--storage-driver=vfs", f"--root={storage}/root", f"--runroot={storage}/run")
    container = program_output(*command, "from", "scratch").strip()
    program_output(*command, "add", container, DOCKERFILE_INPUTS / "base.tar", "/")
    # The Dockerfile must override the user and the command of a base image.
    program_output(*command, "config", "--user=1000", "--cmd=bash", "--env=PATH=/usr/bin:/bin", container)
    program_output(*command, "commit", "--rm", "--disable-compression", container, "localhost/base")
    yield command
    shutil.rmtree(storage)


def build(buildah, target, scratch):
    """Build offline, from the prefetched wheels and from Go's caches."""
    go = (Path(sys.executable).with_name("go"), "env")
    (scratch / "pip.conf").write_text("[global]\nno-index = true\nfind-links = /wheels\n")
    (scratch / "env").write_text("GOPROXY=off\n")
    volumes = (
        f"{scratch / 'pip.conf'}:/etc/pip.conf:ro",
        f"{scratch / 'env'}:/root/.config/go/env:ro",
        f"{DOCKERFILE_INPUTS / 'wheels'}:/wheels:ro",
        f"{program_output(*go, 'GOMODCACHE').strip()}:/root/go/pkg/mod",
        f"{program_output(*go, 'GOCACHE').strip()}:/root/.cache/go-build",
    )
    options = ("--isolation=chroot", "--pull-never", f"--target={target}", f"--tag=localhost/{target}")
    arguments = ("--build-arg=BASE=localhost/base", f"--build-arg=REVISION={REVISION}")
    command = [*buildah, "build", *options, *arguments, *(f"--volume={each}" for each in volumes), CHECKOUT]
    result = subprocess.run(command, capture_output=True, text=True, timeout=1800, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


def loopback_options(target, http):
    if target == "api":
        return [
            *(f"--listen=127.0.0.1:{http}", f"--metrics=127.0.0.1:{port()}"),
            *(f"--consensus=127.0.0.1:{port()}", "--store=none", "--agents=none"),
        ]
    return [
        *("--insecure", "--name=lab-0", "--data=/tmp/lab/0", "--founding-grant=/tmp/lab/grant"),
        f"--peers=lab-{{i}}=127.0.0.{{i+1}}:{port()}:{port()}:{http}:{port()}",
    ]


@pytest.mark.long(seconds=120)
@pytest.mark.needs("buildah", "mmdebstrap")
@pytest.mark.parametrize("target", ["api", "consensus"])
def test_image_built_on_a_local_base_starts_and_becomes_healthy(buildah, target, tmp_path):
    build(buildah, target, tmp_path)
    config = json.loads(program_output(*buildah, "inspect", "--type=image", target))["OCIv1"]["config"]
    assert (config["User"], config["Entrypoint"], without_path(config["Env"])) == expected(BY_NAME[target])
    assert not config.get("Cmd")

    http = port()
    container = program_output(*buildah, "from", "--pull-never", f"localhost/{target}").strip()
    url = f"--env={HEALTH_VARIABLE}=http://127.0.0.1:{http}/ready"
    in_container = [*buildah, "run", "--isolation=chroot", url, container, "--"]

    def run(*command):
        return subprocess.run(
            [*in_container, *command], capture_output=True, text=True, timeout=60, check=False
        )

    assert run("id", "-u").stdout == f"{USER_ID}\n"
    version = run("dwcp", "--version")
    assert (version.stdout, f"commit {REVISION}" in version.stderr) == (f"dwcp {VERSION}\n", True)
    assert "nothing listens" in run(HEALTH_SCRIPT).stderr

    # The shell stops the server when its input closes, because buildah does not forward signals.
    script = '"$@" & server=$!; read -r _; kill $server; wait $server'
    server = [*config["Entrypoint"], target, *loopback_options(target, http)]
    with subprocess.Popen(
        [*in_container, "bash", "-c", script, "bash", *server], stdin=subprocess.PIPE
    ) as process:
        deadline = time.monotonic() + 120
        while (health := run(HEALTH_SCRIPT)).returncode != 0:
            assert time.monotonic() < deadline, health.stderr
    assert process.returncode == 0
