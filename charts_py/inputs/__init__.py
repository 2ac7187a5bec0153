"""Read untrusted input: Git revisions and YAML. Every layer above uses these readers instead of its own."""
