"""Benchmark the regional API against a bare aiohttp handler. Start at `__main__.py`."""
