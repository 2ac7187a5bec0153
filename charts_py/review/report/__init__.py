"""Render a `Report` for a terminal, as Markdown, as HTML and as JSON."""
