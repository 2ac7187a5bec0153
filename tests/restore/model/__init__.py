"""The API server and the controllers of the in-memory cluster in `world.py`."""
