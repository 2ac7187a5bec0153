"""The input of a review in a fleet repository. Start with `files.py`."""
