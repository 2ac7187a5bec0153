"""Compatibility tests: run the current programs against the data and programs of earlier releases.

Start with `README.md`, which says what each archive contains and which release wrote it.
"""
