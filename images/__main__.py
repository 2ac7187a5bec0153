"""`python -m images`: builds the container images, and renews the lists of what is in them."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.exit_code import BAD_INPUT, MISSING_TOOL, ExitCode
from charts_py.contract.program.user_error import UserError
from charts_py.contract.version import VERSION
from charts_py.tree.atomic_write import replace_file
from images import architecture, archive, bill_of_materials, debian_mirror
from images.architecture import ARCHITECTURES
from images.build import LISTS, ROLES, STATE, Build, image_name, last_commit
from images.debian_mirror import Mirror

RELEASE_WORDS: Final = "release.txt"
"""Arguments of `novacron release`, one a line, for xargs."""

_EXIT_CODES: Final = (ExitCode(0, "done"), BAD_INPUT, MISSING_TOOL, ExitCode(130, "interrupted by Ctrl-C"))


def main(words: Sequence[str] | None = None) -> int:
    try:
        options = _parser().parse_args(words)
        options.run(options)
    except UserError as error:
        print(f"images: {error}", file=sys.stderr)
        return error.exit_code
    except KeyboardInterrupt:
        print("images: interrupted; run the command again to resume", file=sys.stderr)
        return 130
    return 0


def _parser() -> CommandParser:
    own = architecture.own()
    parser = CommandParser(
        prog="python -m images",
        description="Build NovaCron's four container images without a container engine.",
        example="python -m images build --arch arm64",
        exit_codes=_EXIT_CODES,
    )
    commands = parser.add_subparsers(metavar="COMMAND", required=True)
    build = commands.add_parser("build", help="build the images into .novacron/images")
    build.add_argument(
        "--arch",
        choices=tuple(ARCHITECTURES),
        default=own.name if own else "amd64",
        help="target CPU architecture (default: this computer's architecture)",
    )
    build.add_argument(
        "--newest",
        action="store_true",
        help="use the newest Debian packages, for when mirrors no longer have the locked versions",
    )
    build.add_argument(
        "--into", type=Path, default=STATE, metavar="DIR", help="output directory (default: .novacron/images)"
    )
    build.set_defaults(run=_build)
    lock = commands.add_parser("lock", help="update the lists of locked Debian packages")
    lock.set_defaults(run=_lock)
    for command in (build, lock):
        command.add_argument(
            "--sources",
            type=Path,
            metavar="FILE",
            help="apt sources file for Debian (default: this computer's mirrors)",
        )
    join = commands.add_parser(
        "join", help="combine builds for several architectures into multi-architecture archives"
    )
    join.add_argument(
        "folders",
        nargs="+",
        type=Path,
        metavar="DIR",
        help="output directories of `build`, one per architecture",
    )
    join.set_defaults(run=_join)
    return parser


def _build(options: argparse.Namespace) -> None:
    build = Build(
        architecture=ARCHITECTURES[options.arch],
        commit=last_commit(),
        sources=options.sources,
        newest=options.newest,
        state=options.into,
        say=_say,
    )
    digests = {}
    for built in build.images():
        digests[built.role.image] = built.image.digest
        bill = bill_of_materials.render(built.bill)
        replace_file(options.into / f"{built.role.image}.spdx.json", bill.encode())
        packed = archive.pack(built.image, built.name)
        _write_image(options.into, built.role.image, packed, built.image.digest)
    _write_words(options.into, digests)


def _join(options: argparse.Namespace) -> None:
    digests = {}
    for role in ROLES:
        try:
            archives = [
                (folder.as_posix(), (folder / f"{role.image}.tar").read_bytes()) for folder in options.folders
            ]
        except OSError as error:
            raise UserError(
                f"{error.filename}: {error.strerror}; pass output directories of `build`"
            ) from error
        packed, digests[role.image] = archive.joined(archives, image_name(role, VERSION))
        _write_image(STATE, role.image, packed, digests[role.image])
    _write_words(STATE, digests)


def _write_image(folder: Path, image: str, packed: bytes, digest: str) -> None:
    file = folder / f"{image}.tar"
    replace_file(file, packed)
    print(f"{file}  {len(packed) / 1e6:.1f} MB  {digest}", flush=True)


def _write_words(folder: Path, digests: Mapping[str, str]) -> None:
    words = [VERSION, *(f"--digest={image}={digest}" for image, digest in digests.items())]
    replace_file(folder / RELEASE_WORDS, "".join(f"{word}\n" for word in words).encode())


def _lock(options: argparse.Namespace) -> None:
    for each in ARCHITECTURES.values():
        _say(f"Debian packages for {each.name}")
        folder = STATE / "debian" / each.name
        mirror = Mirror(folder=folder, architecture=each, sources=options.sources, say=_say)
        replace_file(LISTS / f"{each.name}.txt", debian_mirror.render(mirror.newest(), each.name).encode())


def _say(line: str) -> None:
    print(f"images: {line}", file=sys.stderr, flush=True)


if __name__ == "__main__":
    sys.exit(main())
