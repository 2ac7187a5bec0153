"""Data that release 3.7.0 (6623c6fd4) wrote, the scripts that created it, and its tests."""
