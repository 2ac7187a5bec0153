environment: production
runtime: false
applications: separate
argocd: {mode: hub, repoURL: "GIT_URL"}
defaults:
  kubernetes: "1.34"
  checks: {style: ignore}
  existing:
    Namespace shop: the platform team
    Namespace wiki: the platform team
    Secret wiki/wiki: the first installation of the chart
regions:
  - {name: east, cluster: CLUSTER}
