"""Review a fleet in which overrides keep some regions from following the branch.

`pins.py` finds those regions, `commits.py` finds the commit that each one runs, and `effective_files.py`
substitutes that commit's manifests. `commands/diff_overrides.py` then applies the ordinary rules to them.
`docs/concepts/glossary.md` defines override, pinned, held, kept and transition.
"""
