"""Hierarchical data encoding (HDE): compression, deduplication and delta encoding of file blocks.

The sender encodes each block in the smallest form that the receiver can restore. The receiver decodes the
block and verifies its digest. This package does no network I/O and knows nothing about protocol frames.

Start with `encoder.py` and `decoder.py`. `page_operations.py` defines the delta format. A delta refers to 4
KiB pages of a file that both peers have (`baseline.py`) or of any disk image on the receiver
(`inventory.py`). `level_selector.py` adapts the zstd level to the link and the CPUs.
"""

import os

# This package multiplies no matrices, and starting numpy's BLAS threads costs every process 50 ms of CPU
# time.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
