environment: staging
argocd: {soak: 30m}
regions:
  - name: eu-west-1
    cluster: staging
