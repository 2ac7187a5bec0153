"""Commands for the tools that compete with dwcp: copies over SSH, and deduplicating chunk stores."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from bench.dwcp.transfer import SSH, Tool, copy_old

_SSH: Final = ("ssh", "sshd")
_RUN_REMOTE: Final = SSH + " {host} {there}"

SCP: Final = Tool(
    name="scp",
    client="scp -q -F {secrets}/client -P {port} {source} {host}:{target}",
    needs=("ssh", "scp", "sshd"),
)


def _rsync(name: str, options: str) -> Tool:
    template = f"rsync {options} -e {{ssh}} {{content}} {{host}}:{{target}}"
    return Tool(name=name, client=template, needs=("rsync", *_SSH), prepare=copy_old)


RSYNC: Final = _rsync("rsync", "--whole-file --inplace")
RSYNC_COMPRESSED: Final = _rsync("rsync -z", "-z --whole-file --inplace")
RSYNC_DELTA: Final = _rsync("rsync -z --inplace", "-z --no-whole-file --inplace")
RSYNC_ARCHIVE: Final = _rsync("rsync --archive", "--archive")
RSYNC_SYNCED: Final = replace(
    RSYNC_ARCHIVE, name="rsync --archive; sync", client=RSYNC_ARCHIVE.client + "\nsync --file-system {target}"
)
"""Includes flushing the files to disk, which dwcp does before it exits."""
RSYNC_ALL_ATTRIBUTES: Final = _rsync("rsync --archive --acls --xattrs", "--archive --acls --xattrs")
"""Preserves all the attributes that `dwcp --archive` always preserves."""


def _rclone(name: str, command: str) -> Tool:
    """Return an rclone tool that uses the SFTP backend, which keeps many requests in flight.

    Checksums are disabled, because they would read the file again at both ends.
    """
    sftp = (
        "--config '' --sftp-host {host} --sftp-port {port} --sftp-user {user} --sftp-key-file {secrets}/user"
    )
    template = f"rclone {command} {sftp} --sftp-disable-hashcheck -q {{source}} :sftp:{{target}}"
    return Tool(name=name, client=template, needs=("rclone", "sshd"), prepare=copy_old)


RCLONE: Final = _rclone("rclone (SFTP)", "copyto --ignore-times")
RCLONE_SYNC: Final = _rclone("rclone sync (SFTP)", "sync --checkers 32")
"""Uses the number of parallel checkers that rclone's manual suggests for many files."""

ZSTD: Final = Tool(
    name="zstd -3 -T0 | ssh",
    client="zstd -q -3 -T0 -c {source} | " + _RUN_REMOTE,
    remote_command="zstd -q -d -c > {target}",
    needs=("zstd", *_SSH),
)
ZSTD_PATCH: Final = Tool(
    name="zstd -3 --patch-from | ssh",
    # The window must cover the old version, so it is 2 GiB.
    client="zstd -q -3 --long=31 --patch-from={old} -c {source} | " + _RUN_REMOTE,
    remote_command="zstd -q -d --long=31 --patch-from={old} -c > {target}",
    needs=("zstd", *_SSH),
)

CASYNC: Final = Tool(
    name="casync, rsync",
    seed_script="""\
casync make --store={mine}/a.castr {mine}/v1.caibx {old}
mkdir {mine}/b
cp -r {mine}/a.castr {mine}/b""",
    client=f"""\
casync make --store={{mine}}/a.castr {{mine}}/v2.caibx {{source}}
rsync -a -e {{ssh}} {{mine}}/a.castr {{mine}}/v2.caibx {{host}}:{{mine}}/b/
{_RUN_REMOTE}""",
    remote_command="casync extract --store={mine}/b/a.castr {mine}/b/v2.caibx {target}",
    needs=("casync", "rsync", *_SSH),
)
BORG: Final = Tool(
    name="borg",
    # The repository is created at a local path and then copied, so borg must accept that it has moved.
    variables="BORG_RELOCATED_REPO_ACCESS_IS_OK=yes BORG_UNKNOWN_UNENCRYPTED_REPO_ACCESS_IS_OK=yes "
    "BORG_BASE_DIR={mine}/home{end} BORG_RSH={ssh}",
    seed_script="""\
borg init --encryption=none {mine}/repository
borg create --compression zstd,3 {mine}/repository::v1 {old}""",
    client=f"""\
borg create --compression zstd,3 ssh://{{host}}:{{port}}{{mine}}/repository::v2 {{source}}
{_RUN_REMOTE}""",
    remote_command="borg extract --stdout {mine}/repository::v2 {inside} > {target}",
    needs=("borg", *_SSH),
)
RESTIC: Final = Tool(
    name="restic (SFTP)",
    variables="RESTIC_PASSWORD=benchmark RESTIC_CACHE_DIR={mine}/cache{end}",
    seed_script="""\
restic -q -r {mine}/repository init
restic -q -r {mine}/repository backup {old}""",
    client=f"""\
restic -q -r sftp:{{host}}:{{mine}}/repository -o sftp.command={{ssh}}' '{{host}}' -s sftp' backup {{source}}
{_RUN_REMOTE}""",
    remote_command="restic -q -r {mine}/repository dump latest {source} > {target}",
    needs=("restic", *_SSH),
)
