"""The errors of a restore that lead to exit code 1."""

from __future__ import annotations

from charts_py.contract.program.exit_code import ExitCode
from charts_py.contract.program.user_error import UserError


class RestoreError(UserError):
    """The restore cannot continue in the cluster's current state."""

    exit_code = ExitCode(1, "a check or a step of the restore failed")


class VolumeError(RestoreError):
    """One volume has a problem that waiting does not solve."""


class KubectlError(RestoreError):
    """kubectl failed, possibly only for the moment. `output` is its standard output."""

    def __init__(self, message: str, output: str = "", *, reason: str = "") -> None:
        super().__init__(f"{message}: {reason}" if reason else message)
        self.reason = reason or message
        """What the API server or kubectl said."""
        self.output = output


class ConflictError(KubectlError):
    """An object was changed, created or deleted after it was read. Read it again, and decide again."""


class NotFoundError(ConflictError):
    """The object or its namespace does not exist."""


class MissingApiError(KubectlError):
    """The cluster does not serve the kind, for example because its CRD is not installed yet."""
