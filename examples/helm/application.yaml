apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: shop
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://github.com/novacron/novacron.git
    path: examples/helm/chart
    helm:
      valueFiles:
        - ../production.yaml
  destination:
    name: production
    namespace: shop
  syncPolicy:
    automated:
      prune: true
    syncOptions:
      - CreateNamespace=true
