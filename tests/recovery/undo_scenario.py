"""Restore, undo, redo and delete the volumes of two teams whose PVCs have the same name."""

import os
import signal

from charts_py.contract import names
from tests.harness.report import check_contains, check_equal
from tests.harness.wait import wait_until
from tests.recovery import claims, data
from tests.recovery.claims import BLOG_UPLOADS, SHOP_UPLOADS
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import (
    CANCEL,
    GUIDE_BACKUP,
    RUN,
    UNDO,
    check_refused,
    ensure_guide_backup,
    guide_command,
    printed_switch,
    retained_volumes,
)

_SHOP_UNDO = "undo production/us-east-1 --volume"
_ORIGINAL = "in no backup"


def _check_uploads(lab: Lab, *, shop: str, blog: str) -> None:
    check_equal("the shop's file", shop, claims.read(lab.site, SHOP_UPLOADS))
    check_equal("the blog's file", blog, claims.read(lab.site, BLOG_UPLOADS))


def _restore_during_self_heal(lab: Lab) -> None:
    """The command is suspended while the PVC is absent, so that Argo CD always tries to recreate it."""
    ensure_guide_backup(lab)
    site, others = lab.site, [names.NAMESPACE, "blog"]
    claims.write(site, SHOP_UPLOADS, _ORIGINAL)
    before = data.live_objects(site, others)
    has_self_healed = False

    def last_sync() -> str:
        application = lab.argo.application(names.region_application("production", REGION, "core"))
        return str(application["status"].get("operationState"))

    def wait_for_self_heal(line: str) -> bool:
        nonlocal has_self_healed
        if claims.is_blocked(line) and not has_self_healed:
            os.killpg(lab.newest_command, signal.SIGSTOP)
            claims.allow_deletion(site, SHOP_UPLOADS)
            has_self_healed = wait_until(
                "Argo CD has tried to recreate the PVC",
                lambda: "this volume is being restored" in last_sync(),
                details=last_sync,
                interval=1,
            )
            os.killpg(lab.newest_command, signal.SIGCONT)
        return False

    claims.block_deletion(site, SHOP_UPLOADS)
    lab.shell(guide_command("--volume shop/uploads --backup"), kill_at=wait_for_self_heal)
    data.check_pod_is_ready(site, "shop", "web")
    lab.wait_until_synced()
    _check_uploads(lab, shop=GUIDE_BACKUP, blog="too late")
    check_equal("the shop's other file", "too late", claims.read(site, "shop/invoices"))
    check_equal("the other pods and PVCs", before, data.live_objects(site, others))


def _restore_other_team(lab: Lab) -> None:
    claims.write(lab.site, BLOG_UPLOADS, "backed up")
    data.back_up_namespace(lab.site, "blog")
    claims.write(lab.site, BLOG_UPLOADS, _ORIGINAL)
    lab.shell(f"{RUN} --volume {BLOG_UPLOADS} --backup blog")
    _check_uploads(lab, shop=GUIDE_BACKUP, blog="backed up")


def _cancel_after_truncated_download(lab: Lab) -> None:
    site = lab.site
    before = data.live_objects(site)
    site.storage.truncated_claims, site.storage.slow_claims = {"uploads"}, {"invoices", "data-media-0"}
    output = lab.shell(guide_command("--namespace shop --backup"), code=1)
    check_contains("PVC shop/uploads: the new volume has 0 bytes", output)

    lab.shell(guide_command("restore cancel"))
    data.check_no_temporary_objects(site)
    site.storage.truncated_claims, site.storage.slow_claims = set(), set()
    check_equal("the pods and PVCs", before, data.live_objects(site))


def _undo_beside_stuck_undo(lab: Lab) -> None:
    site = lab.site
    blog_volume = claims.volume(site, BLOG_UPLOADS)
    claims.block_deletion(site, BLOG_UPLOADS)
    lab.shell(f"{UNDO} --namespace blog", code=-1, kill_at=claims.is_blocked)
    claims.allow_deletion(site, BLOG_UPLOADS)

    claims.write(site, SHOP_UPLOADS, "after the restore")
    lab.shell(guide_command(_SHOP_UNDO))
    check_equal("the shop's file", _ORIGINAL, claims.read(site, SHOP_UPLOADS))
    check_equal("the blog's PVC", None, site.kubectl.find("pvc", "uploads", "-n", "blog"))

    # No PVC has this volume now, but the cancel needs it.
    check_contains(blog_volume, lab.shell(guide_command("delete-volumes"), code=2, VOLUME=blog_volume))
    lab.shell(f"{CANCEL} --namespace blog")
    _check_uploads(lab, shop=_ORIGINAL, blog="backed up")
    data.wait_for_workloads(site)


def _redo(lab: Lab) -> None:
    site = lab.site
    original = claims.volume(site, SHOP_UPLOADS)
    restored = _retained_with(lab, "after the restore")
    check_contains(f"--to {restored}", check_refused(lab, guide_command(_SHOP_UNDO), code=2))

    output = lab.shell(guide_command("restore switch"), VOLUME=restored)
    _check_uploads(lab, shop="after the restore", blog="backed up")
    before = data.live_objects(site)
    lab.shell(guide_command("restore switch"), VOLUME=restored)
    check_equal("the pods and PVCs after a repeated switch", before, data.live_objects(site))

    lab.shell(printed_switch(output, original))
    _check_uploads(lab, shop=_ORIGINAL, blog="backed up")


def _retained_with(lab: Lab, value: str) -> str:
    """Return the only listed volume of the shop's uploads whose file has this value."""
    matches = []
    for name, claim in retained_volumes(lab).items():
        file = lab.site.storage.disk(name) / "file"
        if claim == SHOP_UPLOADS and file.exists() and file.read_text() == f"{claim} {value}":
            matches.append(name)
    check_equal(f"the number of listed volumes with the file {value!r}", 1, len(matches))
    return matches[0]


def _list_and_delete(lab: Lab) -> None:
    site, delete = lab.site, guide_command("delete-volumes")
    unwanted = _retained_with(lab, "after the restore")
    disk = site.storage.disk(unwanted)
    bound = claims.volume(site, SHOP_UPLOADS)
    listing = lab.shell(guide_command("restore volumes"))
    check_contains(unwanted, listing)
    check_equal("whether a bound volume is listed", False, bound in listing)

    others = retained_volumes(lab)
    del others[unwanted]
    check_contains(bound, lab.shell(delete, code=2, VOLUME=bound))
    check_contains("not confirmed", lab.shell(delete, code=2, answer="no", VOLUME=unwanted))
    lab.shell(delete, VOLUME=unwanted)
    check_equal("whether the disk exists", False, disk.exists())
    check_equal("the retained volumes", others, retained_volumes(lab))

    lab.shell(f"{UNDO} --namespace blog")
    _check_uploads(lab, shop=_ORIGINAL, blog=_ORIGINAL)
    data.check_no_temporary_objects(site)


STEPS = {
    "one team's volume is restored while Argo CD self-heals": _restore_during_self_heal,
    "a second team restores its PVC of the same name": _restore_other_team,
    "a truncated download and its cancel change no live object": _cancel_after_truncated_download,
    "the first team can still undo, even while the second team's undo is stuck": _undo_beside_stuck_undo,
    "a switch redoes the restore, and prints the command that reverses it": _redo,
    "deleting a retained volume deletes its disk, and leaves the other team's undo": _list_and_delete,
}
