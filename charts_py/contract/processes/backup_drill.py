"""Recovery drills: when they run, and what one tells of itself."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from charts_py.contract.schema.setting import setting


@dataclass(frozen=True, kw_only=True)
class BackupDrill:
    """Monthly restore test. The latest backup is restored next to the running platform, verified and
    removed."""

    day: int = setting("Day of the month on which the restore test runs.", default=1, minimum=1, maximum=28)
    hour: int = setting("Hour at which the restore test starts, in UTC.", default=5, minimum=0, maximum=23)


UNFINISHED_MESSAGE: Final = "the restore test is still running, or was stopped before it reported a result"


@dataclass(frozen=True, kw_only=True)
class BackupDrillResult:
    """How a drill went, as the ConfigMap `names.DRILL` keeps it until the next one."""

    started_at: float
    """In seconds since 1970."""
    passed: bool = False
    message: str = UNFINISHED_MESSAGE
    backup: str = ""
    """The name of the backup; empty if there was none."""
    recovery_seconds: float | None = None
    """From the order to restore until the restored state was read: the RTO, once there is a cluster."""
    loss_seconds: float | None = None
    """The backup's age when the drill began: what a loss of the region would have cost then, the RPO."""

    def to_config_map_data(self) -> dict[str, str]:
        """The ConfigMap's `data`. What isn't known is left out."""
        fields = {
            "begun": f"{self.started_at:.0f}",
            "passed": str(self.passed).lower(),
            "message": self.message,
            "backup": self.backup,
            "recoverySeconds": _format_seconds(self.recovery_seconds),
            "lossSeconds": _format_seconds(self.loss_seconds),
        }
        return {key: value for key, value in fields.items() if value}


def parse_drill_result(data: Mapping[str, str]) -> BackupDrillResult | None:
    """The result in a ConfigMap's `data`; None for anything else."""
    try:
        return BackupDrillResult(
            started_at=float(data["begun"]),
            passed=data["passed"] == "true",
            message=data.get("message", ""),
            backup=data.get("backup", ""),
            recovery_seconds=_optional_float(data.get("recoverySeconds")),
            loss_seconds=_optional_float(data.get("lossSeconds")),
        )
    except (KeyError, ValueError):
        return None


def _format_seconds(value: float | None) -> str:
    return "" if value is None else f"{value:.0f}"


def _optional_float(text: str | None) -> float | None:
    return None if text is None else float(text)
