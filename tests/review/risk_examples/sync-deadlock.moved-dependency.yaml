before:
  account.yaml: |
    apiVersion: v1
    kind: ServiceAccount
    metadata: {name: web}
  web.yaml: |
    apiVersion: v1
    kind: Pod
    metadata: {name: web}
    spec: {serviceAccountName: web, containers: [{name: web, image: "web:1.0"}]}
after:
  account.yaml: |
    apiVersion: v1
    kind: ServiceAccount
    metadata: {name: web, annotations: {argocd.argoproj.io/sync-wave: "1"}}
