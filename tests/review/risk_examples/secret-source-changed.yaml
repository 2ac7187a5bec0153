before:
  secret.yaml: |
    apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: {name: db, namespace: shop}
    spec: {secretStoreRef: {name: vault}, dataFrom: [{extract: {key: db}}]}
after:
  secret.yaml: |
    apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: {name: db, namespace: shop}
    spec: {secretStoreRef: {name: vault}, dataFrom: [{extract: {key: shop/db}}]}
