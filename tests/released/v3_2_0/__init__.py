"""Data that release 3.2.0 (709c6304) wrote, the scripts that created it, and its tests."""
