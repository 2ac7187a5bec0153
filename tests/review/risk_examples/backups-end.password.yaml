before:
  schedule.yaml: &schedule |
    apiVersion: velero.io/v1
    kind: Schedule
    metadata: {name: novacron-hourly-backup, namespace: velero}
    spec: {schedule: "0 * * * *", template: {}}
after:
  schedule.yaml: *schedule
  binding.yaml: |
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
    metadata: {name: novacron-backup-password}
    spec: {policyName: novacron-backup-password, validationActions: [Deny]}
