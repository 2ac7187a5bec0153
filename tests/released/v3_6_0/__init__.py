"""Data that release 3.6.0 (f55ceb4c) wrote, the scripts that created it, and its tests."""
