# Simulates Velero: a Schedule that is not paused becomes Enabled, which Argo CD's health check waits for.
# Its status is not a subresource.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata:
  name: schedule-enabled
spec:
  resourceRef:
    apiGroup: velero.io/v1
    kind: Schedule
  selector:
    matchExpressions:
      - key: .metadata.deletionTimestamp
        operator: DoesNotExist
      - key: .status.phase
        operator: DoesNotExist
      - key: .spec.paused
        operator: NotIn
        values: ["true"]
  next:
    patches:
      - root: status
        type: merge
        template: |
          phase: Enabled
