"""`/v1/vms/NAME/start`: what is read and run to start a machine from its copy."""

from __future__ import annotations

import json
import re
from typing import Annotated, Any, Final

from aiohttp import web
from msgspec import Meta, Struct

from charts_py.contract.program.terminal import line
from dwcp_runtime.api.auth.guard import COPY_RIGHT
from dwcp_runtime.api.auth.scoped_token import CopyRight
from dwcp_runtime.api.http.bodies import Forms, Time
from dwcp_runtime.api.models.text_format import duration
from dwcp_runtime.process.http_error import bad_request, conflict
from dwcp_runtime.vms.hardware import DefinitionError, Difference, Wishes
from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.record import RecordError
from dwcp_runtime.vms.recovery_points.vm_config import with_new
from dwcp_runtime.vms.start.start_script import Copy
from dwcp_runtime.vms.start.targets import Place, recipe

PLACES: Final = tuple(Place)

_WISH: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._/@-]{0,99}")
_HOST: Final = re.compile(r"[A-Za-z0-9._-]+(:\d+)?|\[[0-9a-fA-F:]+\](:\d+)?")


class StoredPoint(Struct, frozen=True, kw_only=True):
    point: str
    age: float
    damage: dict[str, str]
    record: dict[str, Any]
    starts: tuple[str, ...] = ()
    """Marks of its starts so far."""


class Start(Struct, frozen=True, kw_only=True):
    """The failover script for one recovery point, with notes on the target."""

    point: str
    age: float
    first: str
    """The condition that you must ensure before you run the script."""
    differences: tuple[Difference, ...]
    """The settings that differ on the target, and how to change them."""
    needs: tuple[str, ...]
    """What the target must provide because it is not in the recovery point."""
    lost: tuple[str, ...]
    """The settings and devices of the source VM that are not restored."""
    commands: str
    """The shell script. Keep it private, because it contains a token for this recovery point."""
    until: Time
    """When the token in the script expires."""
    start: str
    """The failover ID that the script gives the VM. It is not used on KubeVirt."""
    stays_off: bool = False
    """True if the script defines the VM without starting it, because it was shut off at this recovery point.
    Set `bootStopped` to start it."""


class Asked(
    Struct,
    frozen=True,
    kw_only=True,
    rename={"wanted": "for", "at_once": "atOnce", "boot_stopped": "bootStopped"},
):
    wanted: Annotated[str, Meta(extra_json_schema={"enum": list(PLACES)})] = ""
    point: str | None = None
    network: str | None = None
    storage: str | None = None
    cpu: str | None = None
    folder: str | None = None
    at_once: bool = False
    boot_stopped: bool = False

    def wishes(self) -> Wishes:
        """Raises HttpError."""
        for key, wish in (("network", self.network), ("storage", self.storage), ("cpu", self.cpu)):
            if wish is not None and not _WISH.fullmatch(wish):
                words = f"{key}: {wish[:80]!r} is not a valid name"
                raise bad_request(words, "a letter or digit, followed by letters, digits and . _ / @ -")
        folder = self.folder
        if folder is not None and not (folder.startswith("/") and folder.isprintable()):
            raise bad_request(f"folder: {folder[:80]!r} is not a valid directory", "an absolute path")
        return Wishes(
            network=self.network,
            storage=self.storage,
            processor=self.cpu,
            folder=folder,
            at_once=self.at_once,
        )

    def place(self, hypervisor: str) -> Place:
        """What is to run the machine; without a wish the same as before. Raises HttpError."""
        try:
            return Place(self.wanted or hypervisor)
        except ValueError:
            raise bad_request(
                f"for: {self.wanted[:80]!r} is not a supported target", ", ".join(PLACES)
            ) from None


def own_url(request: web.BaseRequest) -> str:
    """Where the client reached this server, as far as it says so."""
    # Whoever asks writes both, and gets a script of his own: nobody keeps it for others.
    host = request.headers.get("Host", "")
    scheme = "https" if request.headers.get("X-Forwarded-Proto") == "https" else "http"
    return f"{scheme}://{host}" if _HOST.fullmatch(host) else "http://localhost:8080"


def answer(request: web.BaseRequest, name: str, found: StoredPoint, asked: Asked) -> web.Response:
    """For JSON and for people. The machine has this `name` in our paths. Raises HttpError."""
    right = request[COPY_RIGHT](name, found.point)
    response = Forms(*_told(name, found, asked, own_url(request), right)).wanted(request)
    response.headers["Cache-Control"] = "no-store"
    return response


def _told(name: str, found: StoredPoint, asked: Asked, url: str, right: CopyRight) -> tuple[Start, str]:
    """The answer, and the same as a script that explains itself. Raises HttpError."""
    try:
        of = record.read(json.dumps(found.record).encode())
        if found.damage:
            disk, words = next(iter(found.damage.items()))
            raise conflict(f"recovery point {of.place} is damaged: {disk}: {words}", "another recovery point")
        place = asked.place(of.hypervisor)
        # A standalone QEMU has no VM to define, and instant recovery streams the disks through a running VM.
        boots = asked.boot_stopped or asked.at_once or place is Place.QEMU
        copy = Copy(
            record=of,
            vm=name,
            api=url,
            right=right.token,
            starts=with_new(found.starts),
            stays_off=of.stopped and not boots,
        )
        if asked.at_once and place is not Place.LIBVIRT:
            words = f"atOnce: instant recovery is not supported for {place}"
            raise bad_request(words, "for=libvirt, or a request without atOnce")
        recipe_found = recipe(place, copy, asked.wishes())
    except (RecordError, DefinitionError) as error:
        raise conflict(str(error), "a manual failover: download the disks and create a VM for them") from None
    vm, host = line(of.vm), line(of.host)
    state = "shut off" if of.stopped else "running"
    first = (
        f"{vm} must be off on its source host, {host}, where it was {state} {duration(found.age)} ago. Two "
        "running instances use the same network addresses, and neither sees the other's writes. If you "
        f"cannot reach {host}, disconnect it from power or from the network."
    )
    if copy.stays_off:
        recipe_found.differs(
            "power state", was="shut off", now="defined but not started", change="&bootStopped=1"
        )
    told = Start(
        point=of.place,
        age=found.age,
        first=first,
        differences=tuple(recipe_found.differences),
        needs=tuple(recipe_found.needs),
        lost=tuple(recipe_found.lost),
        commands="\n".join(recipe_found.commands) + "\n",
        until=right.until,
        start=copy.starts[-1],
        stays_off=copy.stays_off,
    )
    return told, recipe_found.text(first)
