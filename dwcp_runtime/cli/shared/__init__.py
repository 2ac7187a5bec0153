"""Options, exit codes, output and progress display that several commands share.

Start with `program.py`, which runs a command, and `console.py`, which prints its output.
"""
