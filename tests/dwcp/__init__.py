"""Tests that run `dwcp` as real processes, including under crashes, corruption and network faults.

Start with `conftest.py`, which provides the certificates and the files to transfer.
"""
