"""The rules that detect risks, one module per topic.

Each rule takes an `ObjectReview`, compares the whole old and new object, and yields `Risk`s. Register a new
rule in `charts_py.review.risks`. `versions.py` is a short example.
"""
