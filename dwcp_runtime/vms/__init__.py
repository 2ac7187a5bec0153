"""Virtual machines: copies of those that run, how a store keeps them, and how they start from them.

`protect` makes copies, `recovery_points` is what a store has of them, `start` writes down how one is started.
`recover` starts all machines of a region, or tries whether they would, and `move` takes one to another host.
"""
