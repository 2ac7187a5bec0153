"""Predict how PostgreSQL and Redis treat the parameters in a fleet file. Start with `problems.py`.

`tools/generate_database_parameters.py` records the `.jsonl` files from real servers.
"""
