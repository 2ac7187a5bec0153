"""`dwcp ls` and `rm`, and what `check` has in common with them: they ask a receiver about its folder."""

from __future__ import annotations

import argparse
import asyncio
import json
import signal
import stat
import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.terminal import line
from dwcp_runtime.cli.shared import console, exit_codes, tls_options, transfer_options
from dwcp_runtime.cli.shared.program import add_aliases, run_async, user_errors
from dwcp_runtime.cli.shared.quantities import size
from dwcp_runtime.cli.shared.target import address, hint
from dwcp_runtime.process.options import Address
from dwcp_runtime.transport.wire.errors import DwcpError

if TYPE_CHECKING:
    from dwcp_runtime.transport.query.client import Answer, Asker


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    _add_ls(commands)
    _add_rm(commands)


def add_receiver_options(parser: argparse.ArgumentParser) -> None:
    tls_options.add(parser)
    parser.add_argument(
        "--peer", metavar="NAME", help="name to expect in the receiver's certificate (default: HOST)"
    )
    transfer_options.add_patience(parser)
    parser.add_argument("--json", action="store_true", help="print the result as a JSON object")
    add_aliases(parser, {"--patience": "--timeout"})


def run(arguments: argparse.Namespace, where: Address, ask: Callable[[Asker], Awaitable[int]]) -> int:
    """Ask the receiver at `where`. The exit code: what `ask` returns, or that of a DwcpError."""
    from dwcp_runtime.transport.query.client import Asker

    with user_errors(ValueError):
        patience = transfer_options.patience(arguments)
        dial = tls_options.dialling(arguments, where)

    async def work() -> int:
        asking = asyncio.ensure_future(ask(Asker(dial=dial, peer=str(where), patience=patience)))
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, asking.cancel)
        try:
            return await asking
        except asyncio.CancelledError:
            return exit_codes.INTERRUPTED
        except DwcpError as problem:
            return console.fail(f"dwcp: {problem.told}", exit_codes.of_get(problem))

    return run_async(work())


def _add_ls(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "ls",
        help="list the files on a receiver",
        description="List the files and partial transfers on a receiver that runs `dwcp receive --readable`.",
        example="dwcp ls backup.example.com/vm42 --tls certs",
        exit_codes=exit_codes.ASK,
    )
    parser.add_argument(
        "target", metavar="HOST[:PORT][/NAME]", help="the receiver, and a remote file or directory"
    )
    parser.add_argument("-R", "--recursive", action="store_true", help="list subdirectories recursively")
    add_receiver_options(parser)
    parser.set_defaults(run=_ls, speaker="dwcp: ")


def _ls(arguments: argparse.Namespace) -> int:
    host, _, name = arguments.target.partition("/")
    with user_errors(ValueError):
        where = address(host)
    name = name.rstrip("/")

    async def ask(asker: Asker) -> int:
        answer = await asker.ask("list", [name], deep=arguments.recursive, arriving=True)
        arriving = [each for each in answer.arriving if _is_below(each[0], name)]
        if arguments.json:
            console.out(json.dumps(_report(answer, arriving)))
        else:
            for entry in answer.entries:
                console.out(line(_line(entry)))
            for its_name, whole, there, modified in arriving:
                shown = its_name or "(name not recorded by the older version that received it)"
                console.out(line(f"partial: {size(there)} of {size(whole)}  {_time(modified)}  {shown}"))
        refused = [each for each in answer.refused if not arriving]
        for each, reason in refused:
            console.err(line(f"dwcp: {each}: {reason}"))
        return exit_codes.BAD_INPUT if refused else exit_codes.OK

    return run(arguments, where, ask)


def _is_below(found: str | None, name: str) -> bool:
    return not name or (found is not None and f"{found}/".startswith(f"{name}/"))


def _line(entry: list[Any]) -> str:
    name, mode, length, modified, user, group, link, _ = entry
    shown = f"{name} -> {link}" if link else name
    return f"{stat.filemode(mode)} {user:<8} {group:<8} {length:>13} {_time(modified / 1e9)} {shown}"


def _time(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(seconds))


def _report(answer: Answer, arriving: list[list[Any]]) -> dict[str, Any]:
    return {
        "entries": [
            {
                "name": name,
                "mode": f"{mode:o}",
                "size": length,
                "modified": modified / 1e9,
                "user": user,
                "group": group,
                "link": link,
            }
            for name, mode, length, modified, user, group, link, _ in answer.entries
        ],
        "arriving": [
            {"name": name, "size": whole, "durable": there, "modified": modified}
            for name, whole, there, modified in arriving
        ],
    }


def _add_rm(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "rm",
        help="delete files on a receiver",
        description="Delete files, and any partial transfers with their names, on a receiver that runs "
        "`dwcp receive --readable`.",
        example="dwcp rm -r backup.example.com/vm42 --tls certs",
        exit_codes=exit_codes.ASK,
    )
    parser.add_argument(
        "target", metavar="HOST[:PORT]/NAME", help="the receiver, and a remote file or directory"
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="additional names on the same receiver")
    parser.add_argument(
        "-r", "--recursive", action="store_true", help="delete directories and their contents"
    )
    add_receiver_options(parser)
    parser.set_defaults(run=_rm, speaker="dwcp: ")


def _rm(arguments: argparse.Namespace) -> int:
    host, _, first = arguments.target.partition("/")
    names = [name.rstrip("/") for name in (first, *arguments.names)]
    with user_errors(ValueError):
        where = address(host)
        if not all(names):
            raise ValueError(f"{arguments.target!r} has no file name; expected HOST[:PORT]/NAME")

    async def ask(asker: Asker) -> int:
        answer = await asker.ask("remove", names, deep=arguments.recursive)
        for name, reason in answer.refused:
            advice = "; use -r to delete it with its contents" if reason == "it is a folder" else ""
            advice += hint(arguments.target, name)
            console.err(line(f"dwcp: {name}: {reason}{advice}"))
        if arguments.json:
            left = [{"path": name, "reason": reason} for name, reason in answer.refused]
            console.out(json.dumps({"removed": answer.removed, "left": left}))
        return exit_codes.BAD_INPUT if answer.refused else exit_codes.OK

    return run(arguments, where, ask)
