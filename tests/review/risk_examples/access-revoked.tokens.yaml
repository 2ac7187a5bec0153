before:
  object.yaml: |
    apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: {name: novacron-api-tokens, namespace: novacron}
    spec:
      target: {deletionPolicy: Retain}
after:
  object.yaml: |
    apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: {name: novacron-api-tokens, namespace: novacron}
    spec:
      target: {deletionPolicy: Merge}
