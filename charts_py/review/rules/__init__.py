"""The rules that detect risks, one module per topic.

A rule is a function that is named after what it detects, and has a decorator of `review.rule_registry`. It
compares the whole old and new object, and yields `Finding`s. `versions.py` is a short example.
"""
