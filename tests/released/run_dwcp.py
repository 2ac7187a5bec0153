"""Run the `dwcp` of an earlier release: `python run_dwcp.py DIRECTORY_OF_ITS_PACKAGE ARGUMENT...`."""

import os
import socket
import sys


def copy_file_range(source, target, count, source_offset, target_offset):
    return os.pwrite(target, os.pread(source, count, source_offset), target_offset)


if __name__ == "__main__":
    # Early releases use these Linux features, which portable builds of Python do not have.
    vars(socket).setdefault("TCP_NOTSENT_LOWAT", 25)
    vars(os).setdefault("copy_file_range", copy_file_range)

    sys.path[0] = sys.argv.pop(1)
    from dwcp_runtime.cli.dwcp import enter

    enter()
