"""The schedule of the monthly restore test (backup drill), and the format of its result."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from charts_py.contract.schema.setting import setting


@dataclass(frozen=True, kw_only=True)
class BackupDrill:
    """Monthly restore test.

    The latest backup is restored next to the running platform, verified and removed.
    """

    day: int = setting("Day of the month on which the restore test runs.", default=1, minimum=1, maximum=28)
    hour: int = setting("Hour at which the restore test starts, in UTC.", default=5, minimum=0, maximum=23)


UNFINISHED_MESSAGE: Final = "the restore test is still running, or was stopped before it reported a result"


@dataclass(frozen=True, kw_only=True)
class BackupDrillResult:
    """The result of a restore test. The ConfigMap `names.DRILL` stores it until the next test."""

    started_at: float
    """Start time of the test, in seconds since the Unix epoch."""
    passed: bool = False
    message: str = UNFINISHED_MESSAGE
    backup: str = ""
    """Name of the restored backup. Empty if there was no backup."""
    recovery_seconds: float | None = None
    """Time from requesting the restore to reading its state: the RTO if a cluster is available."""
    loss_seconds: float | None = None
    """Age of the backup when the test started: the RPO, had the region been lost then."""
    volumes_not_backed_up: tuple[str, ...] | None = None
    """The NAMESPACE/NAME of each PVC that is in no recent backup, or None if that was not checked."""

    def to_config_map_data(self) -> dict[str, str]:
        """Return the `data` of the result's ConfigMap. Unknown values are omitted."""
        fields = {
            "begun": f"{self.started_at:.0f}",
            "passed": str(self.passed).lower(),
            "message": self.message,
            "backup": self.backup,
            "recoverySeconds": _format_seconds(self.recovery_seconds),
            "lossSeconds": _format_seconds(self.loss_seconds),
        }
        data = {key: value for key, value in fields.items() if value}
        if self.volumes_not_backed_up is not None:
            data["volumesNotBackedUp"] = " ".join(self.volumes_not_backed_up)
        return data


def parse_drill_result(data: Mapping[str, str]) -> BackupDrillResult | None:
    """Parse the result in a ConfigMap's `data`. Return None if it does not hold a valid result."""
    volumes = data.get("volumesNotBackedUp")
    try:
        return BackupDrillResult(
            started_at=float(data["begun"]),
            passed=data["passed"] == "true",
            message=data.get("message", ""),
            backup=data.get("backup", ""),
            recovery_seconds=_optional_float(data.get("recoverySeconds")),
            loss_seconds=_optional_float(data.get("lossSeconds")),
            volumes_not_backed_up=None if volumes is None else tuple(volumes.split()),
        )
    except (KeyError, ValueError):
        return None


def _format_seconds(value: float | None) -> str:
    return "" if value is None else f"{value:.0f}"


def _optional_float(text: str | None) -> float | None:
    return None if text is None else float(text)
