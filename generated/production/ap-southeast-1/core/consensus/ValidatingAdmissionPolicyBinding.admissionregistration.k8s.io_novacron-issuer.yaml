# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-issuer
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: security
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-issuer
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: NotIn
        values:
        - novacron
        - istio-system
