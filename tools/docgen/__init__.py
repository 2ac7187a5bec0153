"""Generates the reference pages in `docs/` from the code. `make synth` runs it.

Start with `pages.py`, which maps each page to the module that generates it. `markdown.py` and `settings.py`
are shared helpers.
"""
