"""The rules that detect risks, one module per topic.

A rule is a function that is named after what it detects, and has a decorator of `review.rule_registry`. It
compares the whole old and new object, and yields `Finding`s. `versions.py` is a short example.

A new risk also needs its ID in `charts_py/contract/risks.py`, and an example named after the ID in
`tests/review/risk_examples/`. A sync option or policy of Argo CD is not a rule: model it in
`charts_py/contract/argocd/`, and apply it in `review/sync.py`.
"""
