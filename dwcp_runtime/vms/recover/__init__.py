"""Starts machines from their copies: all of a region, one group after the other, or some in a drill."""
