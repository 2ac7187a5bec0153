"""Generate the response to `GET /v1/vms/NAME/start`: a script that starts a VM from a recovery point."""

from __future__ import annotations

import json
import re
from typing import Annotated, Any, Final

from aiohttp import web
from msgspec import Meta, Struct

from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.api.auth.guard import ISSUE_SCOPED_TOKEN
from dwcp_runtime.api.auth.scoped_token import RecoveryPointToken
from dwcp_runtime.api.http.bodies import Representations
from dwcp_runtime.api.models.text_format import format_duration
from dwcp_runtime.api.models.vms import Vm
from dwcp_runtime.process.http_error import bad_request, conflict
from dwcp_runtime.process.json_time import Time
from dwcp_runtime.vms.hardware import DefinitionError, Difference, StartOverrides
from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.record import Record, RecordError
from dwcp_runtime.vms.recovery_points.vm_config import append_new_failover_id
from dwcp_runtime.vms.start.start_script import RemotePoint
from dwcp_runtime.vms.start.targets import Hypervisor, generate_start_script

TARGETS: Final = tuple(Hypervisor)

_SUPPORTING_TARGETS: Final = {
    "storage": (Hypervisor.KUBEVIRT, Hypervisor.PROXMOX),
    "folder": (Hypervisor.LIBVIRT, Hypervisor.QEMU, Hypervisor.PROXMOX),
    "atOnce": (Hypervisor.LIBVIRT,),
}
"""The query parameters that only some targets can apply."""

_OVERRIDE_PATTERN: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._/@-]{0,99}")
_HOST_PATTERN: Final = re.compile(r"[A-Za-z0-9._-]+(:\d+)?|\[[0-9a-fA-F:]+\](:\d+)?")


class StoredPoint(Struct, frozen=True, kw_only=True):
    """A recovery point as the replica store reports it."""

    point: str
    age: float
    damage: dict[str, str]
    record: dict[str, Any]
    starts: tuple[str, ...] = ()
    """The failover IDs that have been used for the VM so far."""


class Start(Struct, frozen=True, kw_only=True):
    """The failover script for one recovery point, with notes on the target."""

    point: str
    age: float
    first: str
    """The condition that you must ensure before you run the script."""
    restores: str
    """The time to which the script restores the VM, and the data that is lost."""
    differences: tuple[Difference, ...]
    """The settings that differ on the target, and how to change them."""
    needs: tuple[str, ...]
    """What the target must provide because it is not in the recovery point."""
    lost: tuple[str, ...]
    """The settings and devices of the source VM that are not restored."""
    commands: str
    """The shell script, which starts with these notes as comments. Keep it private, because it contains a
    token for this recovery point."""
    until: Time
    """When the token in the script expires."""
    start: str
    """The failover ID that the script gives the VM. It is not used on KubeVirt."""
    stays_off: bool = False
    """True if the script defines the VM without starting it, because it was shut off at this recovery point.
    Set `bootStopped` to start it."""


class StartQuery(
    Struct,
    frozen=True,
    kw_only=True,
    rename={"wanted": "for", "at_once": "atOnce", "boot_stopped": "bootStopped"},
):
    """The query parameters of `GET /v1/vms/NAME/start`."""

    wanted: Annotated[str, Meta(extra_json_schema={"enum": list(TARGETS)})] = ""
    point: Annotated[str, Meta(min_length=1)] | None = None
    network: str | None = None
    storage: str | None = None
    cpu: str | None = None
    folder: str | None = None
    at_once: bool = False
    boot_stopped: bool = False

    def overrides(self) -> StartOverrides:
        """Return the requested overrides, or raise HttpError if one is invalid."""
        for key, value in (("network", self.network), ("storage", self.storage), ("cpu", self.cpu)):
            if value is not None and not _OVERRIDE_PATTERN.fullmatch(value):
                message = f"{key}: {value[:80]!r} is not a valid name"
                raise bad_request(message, "a letter or digit, followed by letters, digits and . _ / @ -")
        directory = self.folder
        if directory is not None and not (directory.startswith("/") and directory.isprintable()):
            raise bad_request(f"folder: {directory[:80]!r} is not a valid directory", "an absolute path")
        return StartOverrides(
            network=self.network,
            storage=self.storage,
            cpu_model=self.cpu,
            directory=directory,
            instant_recovery=self.at_once,
        )

    def target(self, hypervisor: str) -> Hypervisor:
        """Return the target hypervisor, which defaults to the source's.

        Raise HttpError if it is unsupported, or cannot apply one of the parameters.
        """
        try:
            target = Hypervisor(self.wanted or hypervisor)
        except ValueError:
            raise bad_request(
                f"for: {self.wanted[:80]!r} is not a supported target", ", ".join(TARGETS)
            ) from None
        for key, value in (("storage", self.storage), ("folder", self.folder), ("atOnce", self.at_once)):
            if value and target not in _SUPPORTING_TARGETS[key]:
                targets = ", ".join(f"for={each}" for each in _SUPPORTING_TARGETS[key])
                raise bad_request(
                    f"{key} is not supported for {target}", f"{targets}, or a request without {key}"
                )
        return target


def external_url(request: web.BaseRequest) -> str:
    """Return the URL at which the client reached this server, according to the request headers."""
    # The client controls both headers, but they affect only its own script, which is never cached.
    host = request.headers.get("Host", "")
    scheme = "https" if request.headers.get("X-Forwarded-Proto") == "https" else "http"
    return f"{scheme}://{host}" if _HOST_PATTERN.fullmatch(host) else "http://localhost:8080"


def script_response(
    request: web.BaseRequest, name: str, vm: Vm, point: StoredPoint, query: StartQuery, *, skipped: str | None
) -> web.Response:
    """Return the failover script as JSON or plain text. `name` is the VM's name in API paths.

    `skipped` is the latest recovery point, if it is damaged and `point` takes its place.

    Raises:
        HttpError: The query is invalid, or the recovery point is damaged or cannot be converted.
    """
    scoped = request[ISSUE_SCOPED_TOKEN](name, point.point)
    start = _build_script(name, vm, point, query, external_url(request), scoped, skipped)
    response = Representations(start, start.commands).negotiate(request)
    response.headers["Cache-Control"] = "no-store"
    return response


def _build_script(
    name: str,
    vm: Vm,
    point: StoredPoint,
    query: StartQuery,
    url: str,
    scoped: RecoveryPointToken,
    skipped: str | None,
) -> Start:
    """Return the script with its notes, or raise HttpError."""
    try:
        point_record = record.read(json.dumps(point.record).encode())
        if point.damage:
            disk, message = next(iter(point.damage.items()))
            raise conflict(
                f"recovery point {point_record.point_name} is damaged: {disk}: {message}",
                "another recovery point",
            )
        target = query.target(point_record.hypervisor)
        # A standalone QEMU has no VM to define, and instant recovery streams the disks through a running VM.
        boots = query.boot_stopped or query.at_once or target is Hypervisor.QEMU
        source = RemotePoint(
            record=point_record,
            vm=name,
            api=url,
            token=scoped.token,
            failover_ids=append_new_failover_id(point.starts),
            stays_off=point_record.stopped and not boots,
            skipped=skipped,
        )
        script = generate_start_script(target, source, query.overrides())
    except (RecordError, DefinitionError) as error:
        raise conflict(str(error), "a manual failover: download the disks and create a VM for them") from None
    if source.stays_off:
        script.add_difference(
            "power state", source="shut off", target="defined but not started", hint="&bootStopped=1"
        )
    precondition, restores = _precondition(vm, point_record, point.age), _describe_data_loss(vm, point_record)
    return Start(
        point=point_record.point_name,
        age=point.age,
        first=precondition,
        restores=restores,
        differences=tuple(script.differences),
        needs=tuple(script.prerequisites),
        lost=tuple(script.lost),
        commands=script.render(f"{precondition} {restores}"),
        until=scoped.until,
        start=source.failover_ids[-1],
        stays_off=source.stays_off,
    )


def _precondition(vm: Vm, chosen: Record, chosen_age: float) -> str:
    """Warn of a split brain. The latest recovery point shows where and when the VM was last seen."""
    latest, age = (chosen, chosen_age) if vm.newest is None else (vm.newest, vm.newest.age)
    host, state = escape_line(latest.host), "shut off" if latest.stopped else "running"
    return (
        f"{escape_line(chosen.vm)} must be off on its source host, {host}, where it was {state} "
        f"{format_duration(age)} ago. Two running instances use the same network addresses, and neither sees "
        f"the other's writes. If you cannot reach {host}, disconnect it from power or from the network."
    )


def _describe_data_loss(vm: Vm, chosen: Record) -> str:
    text = (
        f"The script restores the VM as of {chosen.instant:%Y-%m-%d %H:%M:%S} UTC, without any later changes."
    )
    if vm.newest is not None and vm.newest.instant > chosen.instant:
        newer_by = format_duration((vm.newest.instant - chosen.instant).total_seconds())
        text += f" The latest recovery point is {newer_by} newer."
    if vm.why:
        # For example, a newer recovery point is damaged, or a second instance is running.
        text += f" Replication has a problem: {escape_line(vm.why)}."
    return text
