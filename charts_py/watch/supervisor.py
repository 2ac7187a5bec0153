"""Decide when to run synth, when to abandon a run, and when to replace the worker."""

from __future__ import annotations

import time
from collections.abc import Generator
from dataclasses import dataclass, replace
from typing import Final

from charts_py.contract.program.failure import Failure
from charts_py.contract.repository import APP
from charts_py.contract.waivers import utc_today
from charts_py.synth.model import Request, SynthResult
from charts_py.synth.progress import Progress
from charts_py.watch.messages import Finished, ProgressCall, ReadyToWrite, WritePermission
from charts_py.watch.snapshot import checksum
from charts_py.watch.watched_files import WatchedFiles
from charts_py.watch.worker_process import WorkerProcess

_STALLED_SECONDS: Final = 2.0
"""An outdated run that shows no progress for this long is killed. A run that still works may finish its
regions, because the next run reuses them."""
_SLOW_SECONDS: Final = 20.0
"""A run that shows no progress for this long gets a hint."""
_SLOW_HINT: Final = (
    f"The build has made no progress for {_SLOW_SECONDS:.0f} s. If the app hangs, fix it and save the file "
    "to restart the build."
)
_MAX_ABANDONED_RUNS: Final = 10
"""After so many outdated runs in a row, one is completed, so that a file that always changes is noticed."""


@dataclass(frozen=True, kw_only=True)
class Report:
    """A completed run."""

    outcome: SynthResult | Failure
    changed: frozenset[str]
    """The absolute paths that caused the run. The first run and the run on a new day have none."""
    seconds: float


def watch(request: Request, progress: Progress) -> Generator[Report]:
    """Run synth now and after every change. Closing the generator stops the worker."""
    supervisor = _Supervisor(request, progress)
    try:
        while True:
            yield supervisor.run_until_current()
            supervisor.wait_for_change()
    finally:
        supervisor.stop_worker()


class _Supervisor:
    def __init__(self, request: Request, progress: Progress) -> None:
        self._request = request
        self._progress = progress
        self._files = WatchedFiles(request.root)
        self._worker: WorkerProcess | None = None
        self._changed: set[str] = set()
        self._saved_during_run: dict[str, int | None] = {}
        """The checksums of the files that have outdated the current run."""
        self._saved_during_previous_run: dict[str, int | None] = {}

    def wait_for_change(self) -> None:
        if self._worker is None:
            self._worker = WorkerProcess(self._request.root)  # It warms up until it gets a request.
        self._changed = set()
        while not self._changed and self._request.today == utc_today():
            time.sleep(self._files.seconds_until_poll())
            if self._files.has_changes():
                self._accept_changes()

    def run_until_current(self) -> Report:
        """Run synth until no input changes during a run."""
        start = time.monotonic()
        abandoned = 0
        while True:
            is_new_worker = self._worker is None
            finished, is_outdated = self._run(may_abandon=abandoned < _MAX_ABANDONED_RUNS)
            self._progress.finish()
            if not finished.is_reusable:
                self.stop_worker()
            if is_outdated:
                abandoned += 1
                self._accept_changes()
            elif finished.outcome is not None and (is_new_worker or not finished.is_crash):
                seconds = time.monotonic() - start
                return Report(outcome=finished.outcome, changed=frozenset(self._changed), seconds=seconds)

    def stop_worker(self) -> None:
        if self._worker is not None:
            self._worker.stop()
            self._worker = None

    def _accept_changes(self) -> None:
        changed = self._files.accept_changes()
        self._changed |= changed
        if self._files.affects_worker(changed):
            self.stop_worker()

    def _run(self, *, may_abandon: bool) -> tuple[Finished, bool]:
        """Run synth once. Also return whether the run was abandoned because an input changed."""
        worker = self._worker = self._worker or WorkerProcess(self._request.root)
        self._request = replace(self._request, today=utc_today())
        self._saved_during_previous_run, self._saved_during_run = self._saved_during_run, {}
        self._files.start_run()
        worker.send(self._request)
        self._files.accept_outputs()
        last_progress = time.monotonic()
        has_hinted = has_asked = False
        while True:
            message = worker.receive(self._files.seconds_until_poll() + 0.05)
            self._files.add_accesses(worker.accesses())
            stalled_seconds = time.monotonic() - last_progress
            if isinstance(message, ProgressCall):
                getattr(self._progress, message.method)(*message.arguments)
                last_progress = time.monotonic()
            elif isinstance(message, ReadyToWrite):
                has_asked = True
                may_write = not (may_abandon and self._is_outdated())
                worker.send(WritePermission(granted=may_write))
                worker.is_writing = may_write
            elif isinstance(message, Finished):
                is_outdated = message.outcome is None if has_asked else may_abandon and self._is_outdated()
                self._files.finish_run(message.written)
                return message, is_outdated
            elif stalled_seconds > _STALLED_SECONDS and not has_asked and self._is_outdated():
                self._progress.log(
                    f"Restarting the build, because {min(self._saved_during_run)} has changed."
                )
                return Finished(outcome=None), True
            elif stalled_seconds > _SLOW_SECONDS and not has_hinted:
                has_hinted = True
                self._progress.log(_SLOW_HINT)

    def _is_outdated(self) -> bool:
        """Return whether an input has changed since the run started.

        A program that the app starts may rewrite a file in every run, as `helm dependency build` does. If two
        runs in a row see the same files saved with the same content, that is not an edit.
        """
        saved = {path: checksum(path) for path in self._files.changed_inputs()}
        rewritten = {}
        if saved and (self._request.root / APP).is_file():
            rewritten = dict(saved.items() & self._saved_during_previous_run.items())
            self._files.accept_rewritten(rewritten)
        self._saved_during_run |= saved
        return saved != rewritten
