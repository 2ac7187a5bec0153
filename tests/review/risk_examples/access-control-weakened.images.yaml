before:
  object.yaml: |
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    metadata: {name: novacron-images}
    spec:
      variables: [{name: registries, expression: '["ghcr.io/team"]'}]
after:
  object.yaml: |
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    metadata: {name: novacron-images}
    spec:
      variables: [{name: registries, expression: '["ghcr.io"]'}]
