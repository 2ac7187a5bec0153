before:
  secret.yaml: &secret |
    apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: {name: payments, namespace: shop}
    spec: {secretStoreRef: {kind: ClusterSecretStore, name: company}}
after:
  secret.yaml: *secret
  binding.yaml: |
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
    metadata: {name: novacron-secret-store}
    spec: {policyName: novacron-secret-store, validationActions: [Deny]}
