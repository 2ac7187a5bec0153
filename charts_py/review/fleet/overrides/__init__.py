"""Review a fleet in which overrides keep some regions from following the branch.

`pins.py` finds those regions, `commits.py` finds the commit that each one runs, and `effective_files.py`
substitutes that commit's manifests. `commands/diff_overrides.py` then applies the ordinary rules to them.
`docs/concepts/glossary.md` defines override, pinned, held and kept.

A *transition* is the pair of commits that an Application runs before and after a change, if its region is
overridden or held on either side.
"""
