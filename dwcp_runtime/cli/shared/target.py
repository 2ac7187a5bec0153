"""Where to send, and where to get from: `host[:port]/NAME`. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import PurePath

from charts_py.contract.access import ports
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process.options import Address, parse_address


def address(text: str) -> Address:
    """Of a receiver; without a port it is the one of DWCP. Raises UserError."""
    found = parse_address(text, port=ports.DWCP_TRANSPORT.number)
    if not found.host:
        raise UserError(f"{text!r} has no host; expected HOST or HOST:PORT")
    return found


def source(text: str) -> tuple[Address, str]:
    where, _, name = text.partition("/")
    if not name or name.endswith("/"):
        raise ValueError(f"{text!r} has no file name; expected HOST[:PORT]/NAME")
    return address(where), name


def target(text: str, *, default_name: str) -> tuple[Address, str]:
    """The address and the name to store under. A target that ends in `/` takes the default name below it."""
    where, slash, name = text.partition("/")
    if not slash:
        raise ValueError(
            f"{text!r} has no file name; expected HOST[:PORT]/NAME, or HOST[:PORT]/ to use the name "
            f"{default_name!r}"
        )
    if not name or name.endswith("/"):
        name += default_name
    return address(where), name


def hint(first: str, name: str) -> str:
    """What to say besides where `name` isn't there, which was given after `first`."""
    host = first.partition("/")[0]
    return "; put the host only before the first name" if name.startswith(f"{host}/") else ""


def names_there(paths: Sequence[str], name: str) -> list[tuple[str, str]]:
    """Each path with its name at the receiver. `name` is what follows the host.

    One path gets that name. Where it ends in `/`, and for several paths, it is a folder that they go into.
    Of a path that ends in `/` only what is in it goes there, as with rsync. ValueError if two of them would
    get the same name.
    """
    is_folder = len(paths) > 1 or not name or name.endswith("/")
    base = name.rstrip("/")
    named: dict[str, str] = {}
    placed: list[tuple[str, str]] = []
    for path in paths:
        last = path.rpartition("/")[2]
        own = "" if last in ("", ".", "..") else PurePath(path).name
        there = "/".join(part for part in (base, own if is_folder else "") if part)
        if own and there in named:
            raise ValueError(
                f"{named[there]} and {path} would both be stored as {there}; send them separately"
            )
        named[there] = path
        placed.append((path, there))
    return placed
