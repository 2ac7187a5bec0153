"""Tests that reach into both the regional API and the replica store, which do not import each other."""
