# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/one-fleet.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-one-fleet-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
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
      - applications
      - appprojects
      resourceNames:
      - novacron-core
      - novacron-dwcp
      - novacron-monitoring
      - novacron-federation
      - novacron-add-ons
      - novacron-core-fleet
      - novacron-dwcp-fleet
      - novacron-monitoring-fleet
      - novacron-federation-fleet
      - novacron-add-ons-fleet
  matchConditions:
  - name: applied
    expression: object.kind == 'Application' || object.metadata.name.endsWith('-fleet')
  variables:
  - name: before
    expression: 'oldObject.kind == ''AppProject'' ? oldObject.spec.?sourceRepos.orValue([]).join('' '') : oldObject.spec.?source.repoURL.orValue('''') + '' '' + oldObject.spec.?source.path.orValue('''').split(''argocd/'')[0]'
  - name: after
    expression: 'object.kind == ''AppProject'' ? object.spec.?sourceRepos.orValue([]).join('' '') : object.spec.?source.repoURL.orValue('''') + '' '' + object.spec.?source.path.orValue('''').split(''argocd/'')[0]'
  validations:
  - expression: variables.before == variables.after
    messageExpression: '''this Argo CD already manages the fleet in '' + variables.before + ''; another fleet needs its own Argo CD. If the fleet has moved, delete the old object first, which leaves the workloads running: kubectl delete -n argocd '' + object.kind + '' '' + object.metadata.name + '' --context HUB_CONTEXT'''
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-one-fleet-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-one-fleet-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
