"""Step the wall clock of a single process. Time namespaces cannot do this: they affect only monotonic clocks.

Programs read the clock through the vDSO, which the kernel maps into every process. This module replaces that
code in one process with a system call that adds an offset to the wall clock.
"""

from __future__ import annotations

import ctypes
import os
import signal
import struct
import time
from pathlib import Path


def step(pid: int, seconds: int) -> None:
    """Offset the wall clock of a running process from the system clock by `seconds`. Works only on x86-64."""
    function = ctypes.CDLL("linux-vdso.so.1")["__vdso_clock_gettime"]
    local_address = ctypes.cast(function, ctypes.c_void_p).value or 0
    # The vDSO is the same in every process, but is mapped at a different address.
    address = _vdso_address(pid) + local_address - _vdso_address(os.getpid())
    code = _patch_code(seconds)
    with Path(f"/proc/{pid}/mem").open("r+b", buffering=0) as memory:
        written = False
        while not written:
            os.kill(pid, signal.SIGSTOP)
            if not _is_executing_in(pid, range(address, address + 4096)):
                memory.seek(address)
                written = memory.write(code) == len(code)
            os.kill(pid, signal.SIGCONT)
            time.sleep(0.01)


def _patch_code(seconds: int) -> bytes:
    """Return machine code that calls clock_gettime(edi, rsi) and adds `seconds` if edi is CLOCK_REALTIME."""
    return b"".join(
        (
            b"\xb8\xe4\x00\x00\x00",  # mov eax, 228
            b"\x0f\x05",  # syscall
            b"\x85\xff",  # test edi, edi
            b"\x75\x0d",  # jne over the next two
            b"\x48\xb9" + struct.pack("<q", seconds),  # mov rcx, seconds
            b"\x48\x01\x0e",  # add [rsi], rcx
            b"\xc3",  # ret
        )
    )


def _vdso_address(pid: int) -> int:
    lines = Path(f"/proc/{pid}/maps").read_text().splitlines()
    return next(int(line.partition("-")[0], 16) for line in lines if line.endswith("[vdso]"))


def _is_executing_in(pid: int, addresses: range) -> bool:
    """Return whether any thread of the stopped process is executing at these addresses."""
    for thread in Path(f"/proc/{pid}/task").iterdir():
        fields = (thread / "syscall").read_text().split()
        # "running" means that the signal has not arrived yet.
        if len(fields) < 2 or int(fields[-1], 16) in addresses:
            return True
    return False
