"""Trace a value, a finding or a change back to the source line that caused it.

- Findings of `novacron synth`: `findings.py` locates the fleet setting, and `attribution.py` the line of the
  user's app, from the calls that `recording.py` records. `fleet_overrides.py` covers patches and images.
  `patch_lines.py` locates the line in a patch that `synth/patch_blame.py` has identified.
- Changes in `novacron diff`: start with `verdicts.py`. `setting_changes.py` lists the edits of a fleet file,
  `replay.py` finds those that change an object, `manifest_lines.py` covers the user's manifests, and
  `app_edits.py` the user's app.
- Values in `novacron explain`: `explain.py` follows a setting, and `app_overrides.py` adds the app's patches.

The diff never runs the user's app. If the app computes a value, the diff therefore lists every edit that the
app may read.
"""
