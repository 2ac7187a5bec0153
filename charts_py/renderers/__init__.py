"""Render one source of an Argo CD Application as the repo-server does, with the real helm and kustomize.

Start with `repository.py`. The tools never see the checkout: they read copies of the files that a source
refers to. `staged_references.py` refuses every other reference, and `sandbox.py` has the kernel enforce that.
Only `downloads.py` uses the network.

A source is not evaluated if it has `tagPrefix`, `directory.disableExtensionFilter` or a field that Argo CD
3.6 does not define. The same applies if it needs one of these:

- A plugin or a values URL other than HTTP, except for KSOPS, helm-secrets and plugins that wrap a tool.
- A range of Git tags, a repository alias such as `@stable`, or an OCI artifact that is not a chart.
- A Git submodule.
- `helmChartInflationGenerator`, or a transformer whose configuration is itself patched or remote.

As in Argo CD, `.argocd-source.yaml` and `.argocd-source-APP.yaml` are merged into the source before its type
is detected, and `$ARGOCD_APP_*` variables are substituted. The revision is a placeholder, because the merge
commit does not exist yet.
"""
