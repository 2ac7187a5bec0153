"""Upgrade a running region of the last release by its upgrade notes, while its clients keep working."""
