"""`novacron images`: build the container images with NovaCron's own builder, and optionally push them."""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from charts_py.commands import ROOT_OPTION, release
from charts_py.commands.doctor import package_version
from charts_py.contract.accessors import value_at
from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.repository import STATE
from charts_py.contract.schema.patterns import IMAGE_REGISTRY
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.images import IMAGES, Images
from charts_py.fleet.check import FleetSource
from charts_py.fleet.read import read_sources
from charts_py.synth.streams import print_diagnostic
from charts_py.validation.schemas import bundled

HELP = "build and test the container images, and optionally push them to your registry"
EXAMPLE = "novacron images --publish registry.example.com/team"

_PACKAGE_DIR: Final = Path(__file__).parents[1]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--publish",
        metavar="HOST/PATH",
        help="push the images to this registry with skopeo, and write their version, registry and digests "
        "into the fleet files",
    )
    release.add_environment_option(parser)
    parser.add_argument(
        "--arch",
        choices=("amd64", "arm64"),
        help="CPU architecture of the nodes (default: this computer's architecture)",
    )
    parser.add_argument(
        "--newest",
        action="store_true",
        help="use the newest Debian packages, for when mirrors no longer have the locked versions",
    )
    parser.add_argument(
        "--sources",
        type=Path,
        metavar="FILE",
        help="apt sources file for Debian (default: this computer's mirrors)",
    )
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    if arguments.publish is not None:
        _check_publishing(arguments)
    output_dir = (arguments.root / STATE / "images").resolve()
    options = ["--into", str(output_dir)]
    if arguments.arch:
        options += ["--arch", arguments.arch]
    if arguments.sources:
        options += ["--sources", str(arguments.sources.resolve())]
    if arguments.newest:
        options.append("--newest")
    with _checkout() as checkout, _build_tools(checkout) as environment:
        result = subprocess.run(
            [sys.executable, "-m", "images", "build", *options], cwd=checkout, env=environment, check=False
        )
    if result.returncode or arguments.publish is None:
        return result.returncode
    return _publish(output_dir, arguments)


def _check_publishing(arguments: argparse.Namespace) -> None:
    """Check the prerequisites of `--publish` first, so that it does not fail after minutes of building."""
    if not matches(IMAGE_REGISTRY, arguments.publish):
        raise UserError(
            f"invalid value {arguments.publish} for --publish: expected HOST[:PORT][/PATH] in lowercase"
        )
    _target_files(arguments)
    if shutil.which("skopeo") is None:
        raise MissingToolError(
            "skopeo is required to push images; on Debian and Ubuntu, run: apt-get install skopeo"
        )


def _target_files(arguments: argparse.Namespace) -> list[FleetSource]:
    files = release.select_files(read_sources(arguments.root / "fleet"), arguments.environment)
    return release.require_runtime(files)


@contextmanager
def _checkout() -> Iterator[Path]:
    """Yield a directory that contains the image builder and the sources that it needs.

    That is the source checkout, or a temporary copy of the installed package with the same layout.
    """
    if not bundled.INSTALLED:
        yield _PACKAGE_DIR.parent
        return
    if not (_PACKAGE_DIR / "bundled" / "checkout").is_dir():
        raise MissingToolError(
            "novacron-cli does not contain the runtime's sources. To build the images, install the full "
            "novacron package into another virtual environment: pip install PATH_TO_CLONE"
        )
    with tempfile.TemporaryDirectory(prefix="novacron-checkout-") as name:
        directory = Path(name)
        ignored = shutil.ignore_patterns("bundled", "__pycache__")
        for package in ("charts_py", "dwcp_runtime"):
            shutil.copytree(_PACKAGE_DIR.parent / package, directory / package, ignore=ignored)
        shutil.copytree(_PACKAGE_DIR / "bundled" / "checkout", directory, dirs_exist_ok=True)
        (directory / "schemas").mkdir()
        yield directory


@contextmanager
def _build_tools(checkout: Path) -> Iterator[dict[str, str]]:
    """Yield an environment with the builder's Python packages, which are installed temporarily if necessary.

    They take 300 MB and no other command needs them, so they are not dependencies of NovaCron.
    """
    groups = tomllib.loads((checkout / "pyproject.toml").read_text())["dependency-groups"]
    names = [each.partition("==")[0] for each in groups["images"]]
    if all(map(package_version, names)):
        yield dict(os.environ)
        return

    print_diagnostic(f"images: downloading the build tools ({', '.join(names)})")
    with tempfile.TemporaryDirectory(prefix="novacron-build-tools-") as directory:
        requirements, target = Path(directory, "requirements.txt"), Path(directory, "packages")
        select = [sys.executable, "-m", "images.lock_file", *names]
        requirements.write_bytes(subprocess.check_output(select, cwd=checkout))

        install = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
        install += ["--no-deps", "--require-hashes", f"--target={target}", f"--requirement={requirements}"]
        if subprocess.run(install, check=False).returncode:
            raise MissingToolError(
                "could not download the build tools. Check your access to PyPI, or run: "
                f"pip install {' '.join(groups['images'])}"
            )
        path = os.pathsep.join([str(target / "bin"), *os.get_exec_path()])
        yield {**os.environ, "PYTHONPATH": str(target), "PATH": path}


def _publish(output_dir: Path, arguments: argparse.Namespace) -> int:
    release_args = (output_dir / "release.txt").read_text().split()
    files = _target_files(arguments)
    for flat in {bool(value_at(file.root.value, "images", "flat")) for file in files}:
        images = Images(registry=arguments.publish, flat=flat)
        for image in IMAGES:
            name = images.reference(image, release_args[0])
            print_diagnostic(f"images: pushing {name}")
            command = ("skopeo", "copy", "--quiet", "--preserve-digests")
            result = subprocess.run(
                [*command, f"oci-archive:{output_dir / image}.tar", f"docker://{name}"], check=False
            )
            if result.returncode:
                raise UserError(
                    f"could not push {name}, so no fleet file was changed. To log in, run: skopeo login "
                    f"{arguments.publish.partition('/')[0]}"
                )
    parser = argparse.ArgumentParser()
    release.add_arguments(parser)
    environment_args = [word for name in arguments.environment or () for word in ("--environment", name)]
    location_args = ("--registry", arguments.publish, "--root", str(arguments.root))
    return release.run(parser.parse_args([*release_args, *environment_args, *location_args]))
