"""Find the changes with which a team crosses its boundary.

`projects.py` checks what a team's AppProject gains, and `routes.py` checks the hosts that the team serves.
`boundaries.py` looks up what belongs to each team, and calls both.
"""
