environment: production
argocd: {after: staging}
regions:
  - name: eu-west-1
    cluster: production
