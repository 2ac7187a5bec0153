"""Fault-injection tests for the consensus agent. Start reading at README.md, and then at `trial.py`."""
