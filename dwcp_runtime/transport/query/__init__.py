"""Questions about what a receiver has, and their answers."""
