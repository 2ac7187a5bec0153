before:
  billing.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: AppProject
    metadata: {name: billing, namespace: argocd}
    spec:
      destinations: [{name: eu, namespace: billing}]
  search.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: AppProject
    metadata: {name: search, namespace: argocd}
    spec:
      destinations: [{name: eu, namespace: search}]
after:
  search.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: AppProject
    metadata: {name: search, namespace: argocd}
    spec:
      destinations: [{name: eu, namespace: search}, {name: eu, namespace: billing}]
