"""The guard process of `pause_guard`, which the kernel kills if it does not run for some seconds.

It keeps postponing a timer that sends SIGKILL, the only signal that also kills a stopped process. See
timer_create(2). To save memory, it runs as a script without site packages, so import only the standard
library.
"""

import ctypes
import os
import signal
import sys
import time
from typing import Final

READY: Final = "ready"
"""The line that the process prints when its timer is running."""

POSTPONE_INTERVAL_SECONDS: Final = 0.25

_SIGEV_SIGNAL: Final = 0


class _SignalEvent(ctypes.Structure):
    """`struct sigevent`, with more than enough padding for the fields that are not used."""

    _fields_ = (
        ("value", ctypes.c_void_p),
        ("signal", ctypes.c_int),
        ("notify", ctypes.c_int),
        ("padding", ctypes.c_char * 64),
    )


class _TimerSetting(ctypes.Structure):
    """`struct itimerspec`."""

    _fields_ = (("interval", ctypes.c_long * 2), ("seconds", ctypes.c_long), ("nanoseconds", ctypes.c_long))


def main(seconds: int) -> None:
    # A service manager sends SIGTERM to every process. An exit would kill etcd during its graceful shutdown.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    # Before glibc 2.34, the timer functions are not in libc.
    libc = ctypes.CDLL(None, use_errno=True)
    library = libc if hasattr(libc, "timer_create") else ctypes.CDLL("librt.so.1", use_errno=True)
    timer, event = ctypes.c_void_p(), _SignalEvent(signal=signal.SIGKILL, notify=_SIGEV_SIGNAL)
    setting = ctypes.byref(_TimerSetting(seconds=seconds))
    # etcd measures leases with this clock too.
    failed = library.timer_create(time.CLOCK_MONOTONIC, ctypes.byref(event), ctypes.byref(timer))
    if failed or library.timer_settime(timer, 0, setting, None):
        sys.exit(f"cannot start a timer: {os.strerror(ctypes.get_errno())}")
    os.write(sys.stdout.fileno(), f"{READY}\n".encode())
    while True:
        time.sleep(POSTPONE_INTERVAL_SECONDS)
        library.timer_settime(timer, 0, setting, None)


if __name__ == "__main__":
    main(int(sys.argv[1]))
