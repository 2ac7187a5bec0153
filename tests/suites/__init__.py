"""The suites that are too slow for the main CI job, and the command that selects and runs them.

`registry.py` lists them, `selection.py` decides which of them a change affects, and `__main__.py` runs them.
`references.py` reads what a file uses, and `graph.py` follows those references through the checkout.
"""
