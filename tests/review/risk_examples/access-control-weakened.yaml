before:
  object.yaml: |
    apiVersion: novacron.io/v1
    kind: NovaCronRegion
    metadata: {name: east, namespace: novacron}
    spec:
      api: {signOn: {proxy: sso}}
after:
  object.yaml: |
    apiVersion: novacron.io/v1
    kind: NovaCronRegion
    metadata: {name: east, namespace: novacron}
    spec:
      api: {}
