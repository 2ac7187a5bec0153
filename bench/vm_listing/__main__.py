"""`python -m bench.vm_listing`: time the VM list and the boot order of VMs with a long history."""

from __future__ import annotations

import argparse
import json
import secrets
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any, Final

from bench import report_file
from bench.cli import Benchmark, positive_int
from bench.measure import MeasureError, progress
from bench.system_info import RunInfo
from bench.table import markdown, spread
from bench.verdict import Verdict, print_verdicts, require_reached
from bench.vm_listing import history
from charts_py.contract.access import http_paths
from dwcp_runtime.api.replica_store import RESPONSE_TIMEOUT_SECONDS
from dwcp_runtime.vms.recovery_points.store_layout import list_handles, vm_directory
from tests import worker
from tests.harness.processes import RUNTIME, Process, Supervisor
from tests.harness.toolchain import CHECKOUT

_VMS: Final = 200
_FEW_VMS: Final = 20

_LIMIT_SECONDS: Final = 1.0
_POLL_SECONDS: Final = 5.0
"""The web UI polls at this interval."""

_DEADLINE_SECONDS: Final = 1200.0
_PATHS: Final = {"list": http_paths.DWCP_RECOVERY_POINTS, "boot order": http_paths.DWCP_RECOVERY}
_OPENER: Final = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@dataclass(frozen=True, kw_only=True)
class _Timings:
    """The seconds that one request took."""

    first: float
    """As the first request after a restart."""
    while_checking: Sequence[float]
    """While the replica store was reading the history in the background."""
    settled: Sequence[float]


@dataclass(frozen=True, kw_only=True)
class _Result:
    label: str
    timings: dict[str, _Timings]
    checking_seconds: float
    peak_mib: int


class _Store:
    """The replica store with the VMs in `data`."""

    def __init__(self, supervisor: Supervisor, data: Path) -> None:
        self._supervisor = supervisor
        self._data = data
        self._latest = {vm: max(vm_directory(data, vm).glob("*Z")).name for vm in list_handles(data)}
        self._admin = f"127.0.0.1:{worker.port()}"
        self._token = secrets.token_hex(32)

    def start(self) -> Process:
        config = self._supervisor.directory / "region.yaml"
        config.write_text("environment: lab\nregion: b\n")
        token_file = self._supervisor.directory / "token"
        token_file.write_text(self._token)
        command: list[str | Path] = [sys.executable, "-m", RUNTIME, "network", "--insecure"]
        command += ["--config", config, "--data", self._data, "--token-file", token_file]
        command += ["--listen", f"127.0.0.1:{worker.port()}", "--admin", self._admin]
        process = self._supervisor.start("store", command, environment={"PYTHONPATH": str(CHECKOUT)})
        self._supervisor.wait_ready(process, self._is_ready)
        return process

    def _is_ready(self) -> bool:
        try:
            self._get("/ready")
        except urllib.error.URLError:
            return False
        return True

    def _get(self, path: str) -> bytes:
        headers = {"Authorization": f"Bearer {self._token}"}
        request = urllib.request.Request(f"http://{self._admin}{path}", headers=headers)
        with _OPENER.open(request, timeout=_DEADLINE_SECONDS) as response:
            return bytes(response.read())

    def vms(self, path: str) -> list[dict[str, Any]]:
        vms: list[dict[str, Any]] = json.loads(self._get(path))["machines"]
        if len(vms) != len(self._latest):
            raise MeasureError(f"{path} lists {len(vms)} of {len(self._latest)} VMs")
        return vms

    def measure(self, path: str) -> float:
        """Return the seconds that a request takes. Raise MeasureError if its response is wrong."""
        started = time.monotonic()
        vms = self.vms(path)
        seconds = time.monotonic() - started
        for vm in vms:
            if vm.get("newest", vm)["point"] != self._latest[vm["name"]]:
                raise MeasureError(f"{path} does not name the latest recovery point of {vm['name']}")
            if vm.get("complete", history.POINTS_PER_VM) != history.POINTS_PER_VM:
                raise MeasureError(f"{path} counts {vm['complete']} recovery points of {vm['name']}")
        return seconds

    def is_checking(self) -> bool:
        return any(vm.get("unchecked_points") for vm in self.vms(http_paths.DWCP_RECOVERY_POINTS))


def _run(supervisor: Supervisor, store: _Store, label: str, runs: int) -> _Result:
    progress(label)
    first = {}
    for name, path in _PATHS.items():
        with supervisor.scope():
            store.start()
            first[name] = store.measure(path)
    with supervisor.scope():
        process, started = store.start(), time.monotonic()
        while_checking: dict[str, list[float]] = {name: [] for name in _PATHS}
        while store.is_checking():
            if time.monotonic() - started > _DEADLINE_SECONDS:
                raise MeasureError(f"the history is still unchecked after {_DEADLINE_SECONDS:.0f} s")
            for name, path in _PATHS.items():
                while_checking[name].append(store.measure(path))
                time.sleep(_POLL_SECONDS)
        checking_seconds = time.monotonic() - started
        timings = {}
        for name, path in _PATHS.items():
            settled = []
            for _ in range(runs):
                # The pauses spread the requests over the replica store's periodic work.
                time.sleep(1)
                settled.append(store.measure(path))
            timings[name] = _Timings(first=first[name], while_checking=while_checking[name], settled=settled)
        status = Path(f"/proc/{process.handle.pid}/status").read_text()
        peak_mib = int(status.partition("VmHWM:")[2].split()[0]) >> 10
    return _Result(label=label, timings=timings, checking_seconds=checking_seconds, peak_mib=peak_mib)


def _verdicts(result: _Result) -> Iterator[Verdict]:
    for name, timings in result.timings.items():
        usual, worst = median(timings.settled), max([timings.first, *timings.while_checking])
        yield Verdict(f"{name} in under {_LIMIT_SECONDS:g} s", usual < _LIMIT_SECONDS, f"{usual:.2f} s")
        goal = f"{name} within {RESPONSE_TIMEOUT_SECONDS:g} s after a restart"
        yield Verdict(goal, worst < RESPONSE_TIMEOUT_SECONDS, f"{worst:.2f} s")


def _render(results: Sequence[_Result], run_info: RunInfo) -> str:
    requests = [
        (
            each.label,
            name,
            spread(timings.settled),
            f"{timings.first:.2f} s",
            spread(timings.while_checking) if timings.while_checking else "-",
        )
        for each in results
        for name, timings in each.timings.items()
    ]
    stores = [(each.label, f"{each.checking_seconds:.0f} s", f"{each.peak_mib} MiB") for each in results]
    return report_file.render(
        "# VM list and boot order",
        f"Generated by `make bench-vm-listing`. Each VM has {history.POINTS_PER_VM:,} recovery points of one "
        "small disk, which are copies of one sealed recovery point. The requests go to the admin port of a "
        "real replica store, as the API's do. No VM is syncing, and the files are in the page cache. Limits: "
        f"a median of {_LIMIT_SECONDS:g} s, and {RESPONSE_TIMEOUT_SECONDS:g} s for every request after a "
        "restart.",
        run_info.describe(),
        markdown(
            ("store", "request", "median (min-max)", "first after a restart", "until the history is checked"),
            requests,
        ),
        markdown(("store", "history checked after", "peak memory"), stores),
    )


def _measure(options: argparse.Namespace) -> Iterator[str]:
    run_info, results = RunInfo(), []
    with Supervisor() as supervisor:
        for vm_count in (_FEW_VMS, options.vms):
            data = supervisor.directory / f"store-{vm_count}"
            if not data.exists():
                progress(f"creating {vm_count} VMs")
                history.create(data, vm_count)
            store = _Store(supervisor, data)
            results.append(_run(supervisor, store, f"{vm_count} VMs", options.runs))
            yield _render(results, run_info)
    verdicts = list(_verdicts(results[-1]))
    print_verdicts(verdicts)
    require_reached(verdicts)


if __name__ == "__main__":
    _benchmark = Benchmark(__file__, __doc__, runs=9)
    _benchmark.add_option("--vms", type=positive_int, default=_VMS, help=f"at most 500 (default: {_VMS})")
    sys.exit(_benchmark.main(_measure))
