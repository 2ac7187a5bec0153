"""`dwcp ls` and `dwcp rm`: list and delete files on a receiver. `check.py` reuses `run` and the options."""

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
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared import console, exit_codes, tls_options, transfer_options
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.target import parse_receiver, repeated_host_hint, split_location
from dwcp_runtime.process.options import Address
from dwcp_runtime.transport.wire.errors import DwcpError

if TYPE_CHECKING:
    from dwcp_runtime.transport.query.client import QueryClient, QueryResult


def add(commands: argparse._SubParsersAction[CommandParser]) -> None:
    _add_ls(commands)
    _add_rm(commands)


def add_receiver_options(parser: argparse.ArgumentParser) -> None:
    tls_options.add(parser)
    parser.add_argument(
        "--peer", metavar="NAME", help="name to expect in the receiver's certificate (default: HOST)"
    )
    transfer_options.add_timeout(parser)
    parser.add_argument("--json", action="store_true", help="print the result as a JSON object")


def run(
    arguments: argparse.Namespace, receiver: Address, query: Callable[[QueryClient], Awaitable[int]]
) -> int:
    """Run `query` with a client for the receiver. Return its exit code, or the exit code for a DwcpError."""
    from dwcp_runtime.transport.query.client import QueryClient

    with user_errors(ValueError):
        timeout = transfer_options.retry_timeout(arguments)
        dial = tls_options.create_dialer(arguments, receiver)

    async def work() -> int:
        task = asyncio.ensure_future(query(QueryClient(dial=dial, peer=str(receiver), retry_timeout=timeout)))
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        try:
            return await task
        except asyncio.CancelledError:
            return exit_codes.INTERRUPTED
        except DwcpError as error:
            return console.fail(f"dwcp: {error.display_message}", exit_codes.for_get_error(error))

    return run_async(work())


def _add_ls(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "ls",
        help="list the files on a receiver",
        description="List the files and partial transfers on a receiver that runs `dwcp receive --readable`.",
        example="dwcp ls backup.example.com/vm42 --tls certs",
        exit_codes=exit_codes.QUERY,
    )
    parser.add_argument(
        "target", metavar="HOST[:PORT][/NAME]", help="the receiver, and a remote file or directory"
    )
    parser.add_argument("-R", "--recursive", action="store_true", help="list subdirectories recursively")
    add_receiver_options(parser)
    parser.set_defaults(run=_ls, speaker="dwcp: ")


def _ls(arguments: argparse.Namespace) -> int:
    host, name = split_location(arguments.target)
    with user_errors(ValueError):
        receiver = parse_receiver(host)
    name = name.rstrip("/")

    async def query(client: QueryClient) -> int:
        response = await client.query("list", [name], deep=arguments.recursive, arriving=True)
        partials = [item for item in response.arriving if _is_below(item[0], name)]
        if arguments.json:
            console.out(json.dumps(_listing_as_json(response, partials)))
        else:
            for entry in response.entries:
                console.out(escape_line(_format_entry(entry)))
            for partial_name, total, stored, modified in partials:
                shown = partial_name or "(name not recorded)"
                console.out(
                    escape_line(
                        f"partial: {format_size(stored)} of {format_size(total)}  {_format_time(modified)}  "
                        f"{shown}"
                    )
                )
        refused = [item for item in response.refused if not partials]
        for item, reason in refused:
            console.err(escape_line(f"dwcp: {item}: {reason}"))
        return exit_codes.BAD_INPUT if refused else exit_codes.OK

    return run(arguments, receiver, query)


def _is_below(path: str | None, name: str) -> bool:
    return not name or (path is not None and f"{path}/".startswith(f"{name}/"))


def _format_entry(entry: list[Any]) -> str:
    name, mode, length, modified, user, group, link, _ = entry
    shown = f"{name} -> {link}" if link else name
    return f"{stat.filemode(mode)} {user:<8} {group:<8} {length:>13} {_format_time(modified / 1e9)} {shown}"


def _format_time(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(seconds))


def _listing_as_json(response: QueryResult, partials: list[list[Any]]) -> dict[str, Any]:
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
            for name, mode, length, modified, user, group, link, _ in response.entries
        ],
        "arriving": [
            {"name": name, "size": total, "durable": stored, "modified": modified}
            for name, total, stored, modified in partials
        ],
    }


def _add_rm(commands: argparse._SubParsersAction[CommandParser]) -> None:
    parser = commands.add_parser(
        "rm",
        help="delete files on a receiver",
        description="Delete files, and any partial transfers with their names, on a receiver that runs "
        "`dwcp receive --readable`.",
        example="dwcp rm -r backup.example.com/vm42 --tls certs",
        exit_codes=exit_codes.QUERY,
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
    host, first = split_location(arguments.target)
    names = [name.rstrip("/") for name in (first, *arguments.names)]
    with user_errors(ValueError):
        receiver = parse_receiver(host)
        if not all(names):
            raise ValueError(f"{arguments.target!r} has no file name; expected HOST[:PORT]/NAME")

    async def query(client: QueryClient) -> int:
        response = await client.query("remove", names, deep=arguments.recursive)
        for name, reason in response.refused:
            advice = "; use -r to delete it with its contents" if reason == "it is a folder" else ""
            advice += repeated_host_hint(arguments.target, name)
            console.err(escape_line(f"dwcp: {name}: {reason}{advice}"))
        if arguments.json:
            skipped = [{"path": name, "reason": reason} for name, reason in response.refused]
            console.out(json.dumps({"removed": response.removed, "left": skipped}))
        return exit_codes.BAD_INPUT if response.refused else exit_codes.OK

    return run(arguments, receiver, query)
