"""Data that release c649cb13 wrote, the scripts that created it, and tests of its recovery points."""
