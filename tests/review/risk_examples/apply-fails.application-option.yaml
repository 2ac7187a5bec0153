before:
  data.yaml: |
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
after:
  ../application.yaml: |
    apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata: {name: shop, namespace: argocd}
    spec:
      project: default
      source: {repoURL: "https://example.com/team/config.git", path: out/shop}
      destination: {name: eu, namespace: shop}
      syncPolicy: {automated: {prune: true}, syncOptions: [Replace=true]}
