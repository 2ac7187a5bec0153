"""Benchmark `novacron diff` against other ways to see what a pull request changes. See `__main__.py`."""
