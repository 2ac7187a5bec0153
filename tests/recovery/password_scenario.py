"""Replace Velero's public password with the commands of the guide, on the real Velero, Kopia and rclone."""

import shlex
import shutil
from pathlib import Path

from charts_py.contract import names
from charts_py.resources.backup import password
from tests.harness.report import check_contains, check_equal
from tests.harness.toolchain import MissingToolError
from tests.harness.wait import wait_until
from tests.platform import password_guide as guide
from tests.recovery import claims, data, velero
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import RUN, back_up_and_change, guide_command, replace_cluster

_PREFIX = f"production/{REGION}"
_BUCKETS = (velero.BUCKET, velero.CROSS_REGION_BUCKET)
_BINDING = f"ValidatingAdmissionPolicyBinding/{names.BACKUP_PASSWORD_POLICY}"
_KEY_FILES = ("kopia.repository", "kopia.blobcfg")
"""The files of a repository that a password change rewrites. The first has the encrypted master key."""


def check_prerequisites() -> None:
    if shutil.which("rclone") is None:
        raise MissingToolError("the scenario `password` needs rclone; install the package rclone")


def _in_bucket(lab: Lab, bucket: str, script: str, *, code: int = 0) -> str:
    """Run a script with the guide's variables, and with the credentials and the address of the S3 server."""
    variables = guide.name_bucket(bucket, lab.region["backup"]["bucket"]["endpoint"])
    environment = {**velero.KEY_VARIABLES, "TMPDIR": str(lab.directory)}
    return lab.shell(f"{variables}\n{script}", code=code, answer="", **environment)


def _open_with_public_password(lab: Lab, bucket: str, prefix: str, *, code: int) -> str:
    script = f"""
        export KOPIA_CONFIG_PATH=$(mktemp -d)/config KOPIA_CHECK_FOR_UPDATES=false
        export KOPIA_PASSWORD={shlex.quote(password.PUBLIC_PASSWORD.decode())}
        kopia repository connect $STORAGE --prefix {prefix}/ --readonly
        kopia snapshot list --all
    """
    return _in_bucket(lab, bucket, script, code=code)


def _repository(lab: Lab, prefix: str) -> Path:
    return lab.primary_bucket / prefix / "kopia" / names.NAMESPACE


def _check_restore(lab: Lab, backup: str) -> None:
    """One of these volumes has a snapshot, and the other a file system backup."""
    volumes = ("shop/uploads", "shop/invoices")
    lab.shell(f"{RUN} --backup {backup} " + " ".join(f"--volume {claim}" for claim in volumes))
    for claim in volumes:
        check_equal(f"the file in {claim}", backup, claims.read(lab.site, claim))


def _back_up_with_public_password(lab: Lab) -> None:
    # Releases up to 3.7.0 do not have the policy.
    lab.region["patches"] = {_BINDING: {"spec": {"validationActions": ["Audit"]}}}
    lab.kopia_password = None
    back_up_and_change(lab, "before")
    back_up_and_change(lab, "before-far", names.CROSS_REGION_BACKUP)
    _open_with_public_password(lab, velero.BUCKET, f"{_PREFIX}/kopia/{names.NAMESPACE}", code=0)
    for name in _KEY_FILES:
        shutil.copy2(_repository(lab, _PREFIX) / name, lab.directory)


def _refuse_backups(lab: Lab) -> None:
    del lab.region["patches"]
    lab.merge()
    data.wait_until_running(lab)

    create = f"velero backup create refused --from-schedule {names.HOURLY_BACKUP}"
    probe = f"{create} -o json | kubectl create --dry-run=server -f - || true"
    wait_until(
        "the policy is active",
        lambda: names.BACKUP_PASSWORD_POLICY in lab.shell(probe),
        seconds=60,
        interval=1,
    )
    for command in (create, "velero backup delete before --confirm", f"novacron doctor --cluster {_PREFIX}"):
        check_contains(names.BACKUP_PASSWORD_GUIDE, lab.shell(command, code=1))
    _check_restore(lab, "before")


def _follow_guide(lab: Lab) -> None:
    lab.shell(guide.GENERATE)
    lab.shell(guide.STOP, CLUSTER=REGION)
    # The guide says that this step can be repeated.
    _in_bucket(lab, velero.BUCKET, guide.COPY)
    for bucket in _BUCKETS:
        _in_bucket(lab, bucket, guide.COPY)
        _in_bucket(lab, bucket, guide.DELETE)
    lab.shell(guide.SWITCH, CLUSTER=REGION)

    guide.add_old_locations(lab.site.kubectl, lab.git.work / "fleet/manifests" / _PREFIX, _BUCKETS)
    lab.merge()
    data.wait_until_running(lab)
    back_up_and_change(lab, "after")
    back_up_and_change(lab, "after-far", names.CROSS_REGION_BACKUP)


def _check_public_password(lab: Lab) -> None:
    for bucket in _BUCKETS:
        for prefix in (_PREFIX, f"old/{_PREFIX}"):
            for namespace in data.BACKED_UP:
                output = _open_with_public_password(lab, bucket, f"{prefix}/kopia/{namespace}", code=1)
                check_contains("invalid repository password", output)

    # A versioned bucket keeps the earlier key files. They still open the old backups, but not the new ones.
    for prefix, code in ((f"old/{_PREFIX}", 0), (_PREFIX, 1)):
        copy = shutil.copytree(_repository(lab, prefix), lab.primary_bucket / "earlier-key")
        for name in _KEY_FILES:
            shutil.copy2(lab.directory / name, copy)
        output = _open_with_public_password(lab, velero.BUCKET, copy.name, code=code)
        check_equal("whether decryption fails", code == 1, "message authentication failed" in output)
        shutil.rmtree(copy)


def _repeat_steps(lab: Lab) -> None:
    for script in (guide.COPY, guide.DELETE):
        _in_bucket(lab, velero.BUCKET, script, code=1)
    _check_restore(lab, "before")
    _check_restore(lab, "after")


def _restore_in_new_cluster(lab: Lab) -> None:
    lab.kopia_password = (lab.git.work.parent / "keys/backup-password").read_text()
    replace_cluster(lab)
    lab.site.provide_credentials()
    lab.shell(f"{guide_command('--after cluster')} --backup before-far")
    data.check(lab.site, "before-far")


STEPS = {
    "both buckets have backups with the public password": _back_up_with_public_password,
    "the cluster refuses to create or delete backups, but restores them": _refuse_backups,
    "backups resume after the guide's steps": _follow_guide,
    "the public password opens no repository, and the old key no new one": _check_public_password,
    "repeated steps are refused, and the old and the new backup restore": _repeat_steps,
    "a replacement cluster restores an old cross-region backup": _restore_in_new_cluster,
}
