"""Benchmarks that compare NovaCron with the tools a user would otherwise choose.

Each subpackage is one benchmark. Run it with `make bench-NAME`, which updates the `results.md` in its
directory. Start reading at `cli.py` (options and exit codes) and `measure.py` (time and memory of a command).
"""
