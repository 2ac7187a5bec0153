"""Tests and screenshots of the web UI, with a real browser and a region of real processes."""
