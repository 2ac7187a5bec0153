before:
  region.yaml: |
    apiVersion: novacron.io/v1
    kind: NovaCronRegion
    metadata: {name: local, namespace: novacron}
    spec: {security: {certificates: self-signed}}
after:
  region.yaml: |
    apiVersion: novacron.io/v1
    kind: NovaCronRegion
    metadata: {name: local, namespace: novacron}
    spec: {security: {certificates: cert-manager, issuer: {name: novacron-ca}}}
