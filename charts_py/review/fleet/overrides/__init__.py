"""Review a fleet in which overrides keep some regions from following the branch.

`pins.py` finds those regions, `commits.py` finds the commit that each one runs, and `effective_files.py`
substitutes that commit's manifests. `commands/diff_overrides.py` then applies the ordinary rules to them.
`docs/concepts/glossary.md` defines override and held.

A *pinned* Application syncs one commit instead of a branch. A rollout pins each region's Application to every
new commit in turn, unless the region is overridden or held. A *kept* change is in Git, but does not reach an
overridden or held region until the override is removed.

A *transition* is the pair of commits that an Application runs before and after a change, if its region is
overridden or held on either side.
"""
