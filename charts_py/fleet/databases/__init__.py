"""Predict how PostgreSQL and Redis treat their parameters. Start with `problems.py`.

`tools/generate_database_parameters.py` records the `.jsonl` files from real servers.
"""
