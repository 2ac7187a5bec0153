"""Run the steps of a suite, print one line for each step, and print a summary at the end."""

from __future__ import annotations

import textwrap
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Literal

Outcome = Literal["passed", "failed", "skipped"]

MAX_REASON_CHARACTERS = 6000


class CheckError(Exception):
    """A check failed. The message gives the expected and the actual result."""


class StepSkippedError(Exception):
    """A step cannot run in this environment. The message gives the reason."""


def check_equal(description: str, expected: object, actual: object) -> None:
    if expected != actual:
        raise CheckError(f"{description}: expected {expected}, found {actual}")


def check_contains(message: str, output: str) -> None:
    if message not in output:
        raise CheckError(f"expected: {message}\noutput: {output or 'none, the request was accepted'}")


@dataclass(frozen=True, kw_only=True)
class Step:
    """A finished step. `name` describes what is true if the step passed."""

    name: str
    outcome: Outcome
    seconds: float
    reason: str = ""


@dataclass(kw_only=True)
class Report:
    """Runs steps in order and records their outcomes.

    Attributes:
        real: Version or source of each real component in the run, by name.
        simulated: Description of how each simulated component behaves, by name.
    """

    log: Callable[[str], None]
    steps: list[Step] = field(default_factory=list)
    real: dict[str, str] = field(default_factory=dict)
    simulated: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._started_at = time.monotonic()

    def step(self, name: str, action: Callable[[], object], *, needs: str | None = None) -> bool:
        """Run one step and return whether it passed.

        A failure is recorded and does not stop the run.

        Args:
            name: Describes what is true if `action` does not raise.
            action: Performs the step.
            needs: Name of an earlier step. This step is skipped unless that step passed.
        """
        start = time.monotonic()
        outcome: Outcome = "passed"
        reason = ""
        if needs is not None and not self.passed(needs):
            outcome, reason = "skipped", f"needs: {needs}"
        else:
            try:
                action()
            except StepSkippedError as error:
                outcome, reason = "skipped", str(error)
            except Exception as error:
                outcome, reason = "failed", f"{type(error).__name__}: {error}"[:MAX_REASON_CHARACTERS]
        end = time.monotonic()
        self.steps.append(Step(name=name, outcome=outcome, seconds=end - start, reason=reason))
        detail = f"\n{textwrap.indent(reason, '        ')}" if reason else ""
        self.log(f"{end - self._started_at:6.1f} s  {outcome:8} {name} ({end - start:.1f} s){detail}")
        return outcome == "passed"

    def step_with_result[Result](self, name: str, action: Callable[[], Result]) -> Result | None:
        """Run a step and return the result of `action`, or None if the step did not pass."""
        results: list[Result] = []
        self.step(name, lambda: results.append(action()))
        return results[0] if results else None

    def skip(self, reasons: Mapping[str, str]) -> None:
        """Record steps that cannot run in this environment. `reasons` maps each step name to the reason."""

        def raise_skipped(reason: str) -> None:
            raise StepSkippedError(reason)

        for name, reason in reasons.items():
            self.step(name, partial(raise_skipped, reason))

    def passed(self, name: str) -> bool:
        return any(step.name == name and step.outcome == "passed" for step in self.steps)

    def count(self, outcome: Outcome) -> int:
        return sum(step.outcome == outcome for step in self.steps)

    def skipped(self) -> dict[str, str]:
        """Return the reason for each skipped step, by name."""
        return {step.name: step.reason for step in self.steps if step.outcome == "skipped"}

    def summary(self) -> str:
        steps = [f"  {step.seconds:6.1f} s  {step.outcome:7}  {step.name}" for step in self.steps]
        skipped = self.skipped()
        failed = {step.name: step.reason.splitlines()[0] for step in self.steps if step.outcome == "failed"}
        parts = [
            "\n".join(("Steps:", *steps, f"  {time.monotonic() - self._started_at:6.1f} s  total", "")),
            _table("Real", self.real),
            _table("Simulated", self.simulated),
            _table("Skipped", skipped),
            _table("Failed", failed),
        ]
        counts = [f"{self.count('passed')} passed", f"{self.count('failed')} failed"]
        if skipped:
            counts.append(f"{len(skipped)} skipped")
        return "\n".join((*filter(None, parts), ", ".join(counts)))


def _table(title: str, rows: dict[str, str]) -> str:
    if not rows:
        return ""
    width = min(max(map(len, rows)), 60)
    lines = [f"  {name:{width}}  {text}".rstrip() for name, text in rows.items()]
    return "\n".join((f"{title}:", *lines, ""))
