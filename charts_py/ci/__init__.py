"""The steps of the pipelines that `novacron init` writes, so that an upgrade rarely changes those files.

`job.py` reads the CI system's variables. `checks.py` runs the pull request's code, without credentials.
`report.py`, `comments.py` and `dry_runs.py` run in the job with the credentials, from the base branch's
NovaCron, and must run nothing from the pull request. The pipelines themselves keep these jobs apart.
`synth_warnings.py` defines the only text that passes between them.
"""
