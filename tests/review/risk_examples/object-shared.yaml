before:
  web.yaml: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}"
after:
  ../copy.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata: {name: copy, namespace: argocd}
    spec:
      project: default
      source: {repoURL: "https://example.com/team/config.git", path: out/shop}
      destination: {name: eu, namespace: shop}
