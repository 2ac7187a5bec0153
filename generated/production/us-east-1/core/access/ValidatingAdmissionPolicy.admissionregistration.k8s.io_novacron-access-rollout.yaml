# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-access-rollout
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: access
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - argoproj.io
      apiVersions:
      - v1alpha1
      operations:
      - UPDATE
      resources:
      - rollouts/status
      resourceNames:
      - novacron-api
  matchConditions:
  - name: by-an-operator
    expression: request.userInfo.groups.exists(group, group in ["novacron-operators"]) || authorizer.requestResource.check('novacron-restricted').allowed()
  - name: who-may-not-update
    expression: '!authorizer.requestResource.check(''update'').allowed()'
  variables:
  - name: oldStatus
    expression: dyn(oldObject).?status.orValue({})
  - name: newStatus
    expression: dyn(object).?status.orValue({})
  validations:
  - expression: '[variables.oldStatus, variables.newStatus].all(fields, fields.all(key, key in ["abort", "promoteFull", "currentStepIndex", "pauseConditions", "controllerPause"] || variables.oldStatus[?key] == variables.newStatus[?key]))'
    message: Operators may only abort, retry or promote a release. Make other changes in Git.
    reason: Forbidden
  - expression: object.?status.?currentStepIndex.orValue(0) >= 0
    message: status.currentStepIndex must not be negative. To stop a release, abort it.
    reason: Forbidden
