"""The request and response models of the API, and their plain-text rendering.

The models are in `region_status.py`, `images.py`, `vms.py` and `recovery.py`. Their names and docstrings are
published in the OpenAPI document. `text_format.py` renders them for clients that accept `text/plain`.
"""
