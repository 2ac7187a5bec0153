"""At a host: copies of its running machines, to a receiver elsewhere."""
