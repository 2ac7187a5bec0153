before:
  store.yaml: |
    apiVersion: external-secrets.io/v1
    kind: SecretStore
    metadata: {name: aws, namespace: shop}
    spec: {provider: {aws: {service: SecretsManager, region: eu-west-1}}}
after:
  store.yaml: |
    apiVersion: external-secrets.io/v1
    kind: SecretStore
    metadata: {name: aws, namespace: shop}
    spec: {provider: {aws: {service: SecretsManager, region: us-west-2}}}
