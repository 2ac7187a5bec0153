"""Moves a machine to another host without losing a write."""
