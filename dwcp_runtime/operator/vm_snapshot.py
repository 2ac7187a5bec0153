"""All disks of a machine as of one instant: by KubeVirt's own backup, or by snapshots of a frozen guest."""

from __future__ import annotations

import asyncio
import secrets
from datetime import UTC, datetime
from typing import Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions import vm_backup, vm_plan
from dwcp_runtime.operator.decisions.conditions import HinderedError
from dwcp_runtime.operator.decisions.vm_objects import OWN
from dwcp_runtime.operator.decisions.vm_plan import Take
from dwcp_runtime.operator.kube import kind as kinds
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.vms.recovery_points.snapshot_job import SnapshotCopy

FROZEN_SECONDS: Final = 10
"""How long the guest's writes wait at most, also when nobody thaws it: KubeVirt does so then."""

LOOK_SECONDS: Final = 0.2

_NO_AGENT: Final = "the VM has no guest agent"

_WRITE_CONFLICT: Final = "the object has been modified"
"""The snapshot controller also reports its own update conflicts as errors, and retries them at once."""


async def take(kube: Kube, region: str, wanted: Take) -> SnapshotCopy:
    """HinderedError, KubeError. Then parts of it may be left that no status names."""
    if wanted.noted:
        return await _back_up(kube, region, wanted)
    disks = [each.name for each in wanted.disks if not each.is_state]
    clock = asyncio.get_running_loop().time
    instant = _now()
    # From before the freeze, so that the guest was frozen all the time if this isn't over.
    ends = clock() + FROZEN_SECONDS
    why = await _freeze(kube, wanted.instance)
    try:
        if why is not None and len(disks) > 1:
            raise HinderedError(
                f"the snapshots of {', '.join(disks)} would not be from the same point in time, because "
                f"the guest cannot be quiesced: {why}"
            )
        snapshots = vm_plan.snapshots(wanted, instant)
        kind = kinds.of(snapshots[0])
        cut = await asyncio.gather(*(_create(kube, each) for each in snapshots))
        # A single disk is of one moment, whenever that is.
        while why is None and not all(map(vm_plan.is_cut, cut)):
            if failure := _failure(wanted, cut):
                raise HinderedError(failure)
            if clock() >= ends:
                raise HinderedError(_late(wanted, cut))
            await asyncio.sleep(LOOK_SECONDS)
            found = {each["metadata"]["uid"]: each for each in (await kube.get(kind.path, OWN))["items"]}
            cut = [found.get(each["metadata"]["uid"], each) for each in cut]
        if why is None and clock() >= ends:
            raise HinderedError(_late(wanted, cut))
    finally:
        if why is None:
            await asyncio.shield(_thaw(kube, wanted.instance))
    return vm_plan.cut_copy(wanted, region, instant, why)


async def _back_up(kube: Kube, region: str, wanted: Take) -> SnapshotCopy:
    """KubeVirt freezes the guest by itself."""
    instant = _now()
    backup = await _create(kube, vm_backup.backup(wanted.about, instant, whole=wanted.is_new))
    await _create(kube, vm_backup.token(backup, secrets.token_urlsafe(32)))
    for each in vm_plan.snapshots(wanted, instant):
        await _create(kube, each)
    return vm_plan.cut_copy(wanted, region, instant, None if _has_agent(wanted.instance) else _NO_AGENT)


async def _create(kube: Kube, body: Manifest) -> Manifest:
    return await kube.create(kinds.of(body).path, body)


def _now() -> datetime:
    now = datetime.now(UTC)
    return now.replace(microsecond=now.microsecond // 1000 * 1000)


async def _freeze(kube: Kube, instance: Manifest) -> str | None:
    """Why the guest isn't frozen; None if it is. HinderedError while another program has frozen it: that may
    thaw it at any moment."""
    status = instance["status"]
    if status.get("fsFreezeStatus"):
        raise HinderedError("another program has already quiesced the guest")
    if not _has_agent(instance):
        return _NO_AGENT
    try:
        await kube.call(_subresource(instance, "freeze"), {"unfreezeTimeout": f"{FROZEN_SECONDS}s"})
    except KubeError as error:
        if error.passes:
            # It may have been frozen all the same.
            await _thaw(kube, instance)
        return str(error)
    return None


def _has_agent(instance: Manifest) -> bool:
    said = instance["status"].get("conditions") or ()
    return any((each["type"], each["status"]) == ("AgentConnected", "True") for each in said)


async def _thaw(kube: Kube, instance: Manifest) -> None:
    """As well as can be: KubeVirt does it by itself after `FROZEN_SECONDS`."""
    try:
        await kube.call(_subresource(instance, "unfreeze"), {})
    except KubeError:
        return


def _subresource(instance: Manifest, name: str) -> str:
    metadata = instance["metadata"]
    kind = Kind("subresources.kubevirt.io/v1", "VirtualMachineInstance", metadata["namespace"])
    return kind.one(metadata["name"], name)


def _failure(request: Take, snapshots: list[Manifest]) -> str | None:
    """Return the first snapshot error that makes it pointless to keep the guest quiesced."""
    for disk, snapshot in zip(request.disks, snapshots, strict=True):
        error = vm_plan.problem(snapshot)
        if error and not vm_plan.is_cut(snapshot) and _WRITE_CONFLICT not in error:
            return f"cannot snapshot disk {disk.name}: {error}"
    return None


def _late(wanted: Take, cut: list[Manifest]) -> str:
    late = [
        f"{disk.name} ({vm_plan.problem(each) or 'no snapshot yet'})"
        for disk, each in zip(wanted.disks, cut, strict=True)
        if not vm_plan.is_cut(each)
    ]
    disks = ", ".join(late) or "the last disk"
    return f"the guest was quiesced for {FROZEN_SECONDS} s, which was not long enough to snapshot {disks}"
