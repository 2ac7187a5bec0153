"""Replace Velero's public password with the commands of the guide, on the real Velero, Kopia and rclone."""

import shlex
import shutil
from pathlib import Path
from urllib.parse import urlsplit

import yaml

from charts_py.contract import names
from charts_py.resources.backup import password
from tests.docs.doc_examples import examples
from tests.harness.report import check_contains, check_equal
from tests.harness.toolchain import MissingToolError
from tests.harness.wait import wait_until
from tests.platform import guides
from tests.recovery import claims, data, velero
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import RUN, back_up_and_change, guide_command, replace_cluster

_GUIDE = "backup-password"
_PREFIX = f"production/{REGION}"
_BUCKETS = (velero.BUCKET, velero.CROSS_REGION_BUCKET)
_BINDING = f"ValidatingAdmissionPolicyBinding/{names.BACKUP_PASSWORD_POLICY}"
_KEY_FILES = ("kopia.repository", "kopia.blobcfg")
"""The files of a repository that a password change rewrites. The first has the encrypted master key."""

_GENERATE, _STOP, _VARIABLES, _COPY, _DELETE, _SWITCH = examples(names.BACKUP_PASSWORD_GUIDE, "")


def check_prerequisites() -> None:
    if shutil.which("rclone") is None:
        raise MissingToolError("the scenario `password` needs rclone; install the package rclone")


def _in_bucket(lab: Lab, bucket: str, script: str, *, code: int = 0) -> str:
    """Run a script with the guide's variables, and with the credentials and the address of the S3 server."""
    endpoint = lab.region["backup"]["bucket"]["endpoint"]
    variables = _VARIABLES.replace("example-us", bucket)
    storage = f'STORAGE="$STORAGE --endpoint {urlsplit(endpoint).netloc} --disable-tls"'
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": endpoint, "ENV_AUTH": "true"}
    environment = {f"RCLONE_CONFIG_S3_{key}": value for key, value in remote.items()}
    environment |= {**velero.KEY_VARIABLES, "AWS_CA_BUNDLE": "", "TMPDIR": str(lab.directory)}
    return lab.shell(f"{variables}{storage}\n{script}", code=code, answer="", **environment)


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
    lab.shell(_GENERATE)
    lab.shell(_STOP, CLUSTER=REGION)
    # The guide says that this step can be repeated.
    _in_bucket(lab, velero.BUCKET, _COPY)
    for bucket in _BUCKETS:
        _in_bucket(lab, bucket, _COPY)
        _in_bucket(lab, bucket, _DELETE)
    lab.shell(_SWITCH, CLUSTER=REGION)

    own = lab.site.kubectl.get("backupstoragelocation", names.BACKUP_LOCATION, "-n", names.VELERO_NAMESPACE)
    directory = lab.git.work / "fleet/manifests" / _PREFIX
    directory.mkdir()
    for bucket in _BUCKETS:
        location = yaml.safe_load(guides.snippet(_GUIDE, "yaml", "ReadOnly").replace("example-us", bucket))
        location["spec"] |= {key: own["spec"][key] for key in ("provider", "config")}
        (directory / f"{bucket}.yaml").write_text(yaml.safe_dump(location))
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
    for script in (_COPY, _DELETE):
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
