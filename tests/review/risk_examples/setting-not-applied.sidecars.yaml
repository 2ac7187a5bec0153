before:
  object.yaml: |
    apiVersion: v1
    kind: Namespace
    metadata: {name: shop, labels: {istio-injection: disabled}}
after:
  object.yaml: |
    apiVersion: v1
    kind: Namespace
    metadata: {name: shop, labels: {istio-injection: enabled}}
