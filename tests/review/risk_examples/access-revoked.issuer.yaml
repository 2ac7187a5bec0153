before:
  certificate.yaml: &certificate |
    apiVersion: cert-manager.io/v1
    kind: Certificate
    metadata: {name: web, namespace: shop}
    spec: {secretName: web, issuerRef: {kind: ClusterIssuer, name: novacron-ca}}
after:
  certificate.yaml: *certificate
  binding.yaml: |
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
    metadata: {name: novacron-issuer}
    spec: {policyName: novacron-issuer, validationActions: [Deny]}
