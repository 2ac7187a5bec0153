# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/syncs.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: novacron-reject-cached-argocd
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: was-unknown
    expression: oldObject.?status.?sync.?status.orValue('') == 'Unknown'
  - name: is-known
    expression: object.?status.?sync.?status.orValue('Unknown') != 'Unknown'
  - name: cached-a-failure
    expression: oldObject.?status.?conditions.orValue([]).exists(each, each.type == 'ComparisonError' && !each.message.startsWith('Failed to load live state'))
  validations:
  - expression: oldObject.status.sync.?revision != object.status.sync.?revision || oldObject.status.sync.?comparedTo != object.status.sync.?comparedTo || (oldObject.metadata.?annotations[?'argocd.argoproj.io/refresh'].hasValue() && (!object.metadata.?annotations[?'argocd.argoproj.io/refresh'].hasValue() || (has(object.status.reconciledAt) && oldObject.metadata.?managedFields.orValue([]).exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?'f:argocd.argoproj.io/refresh'].hasValue() && timestamp(entry.time) <= timestamp(object.status.reconciledAt)))))
    message: this sync status comes from the cache of a failed comparison. Refresh the Application
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: novacron-reject-cached-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-reject-cached-argocd
  validationActions:
  - Deny
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-compare-again-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: failed
    expression: object.?status.?sync.?status.orValue('') == 'Unknown'
  - name: has-one-source
    expression: has(object.spec.source) && object.?status.?sync.?comparedTo.hasValue()
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '[JSONPatch{op: ''add'', path: ''/status/sync/comparedTo/sources'', value: [{''repoURL'': ''comparison-failed''}]}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-compare-again-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-compare-again-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-keep-retrying-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: starts-sync
    expression: has(object.operation) && !has(oldObject.operation)
  - name: automated
    expression: object.?operation.?initiatedBy.?automated.orValue(false) == true
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '[JSONPatch{op: ''add'', path: ''/operation/retry/limit'', value: -1}, JSONPatch{op: ''add'', path: ''/operation/retry/refresh'', value: false}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-keep-retrying-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-keep-retrying-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-retry-all-objects-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: automated
    expression: object.?status.?operationState.?operation.?initiatedBy.?automated.orValue(false) && !object.status.operationState.operation.?retry.?refresh.orValue(false)
  - name: awaits-retry
    expression: object.?status.?operationState.?phase.orValue('') == 'Running' && has(object.status.operationState.finishedAt)
  - name: partial
    expression: object.?status.?operationState.?operation.?sync.?resources.hasValue()
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '[JSONPatch{op: ''remove'', path: ''/status/operationState/operation/sync/resources''}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-retry-all-objects-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-retry-all-objects-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-retry-rejected-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: automated
    expression: object.?status.?operationState.?operation.?initiatedBy.?automated.orValue(false) && !object.status.operationState.operation.?retry.?refresh.orValue(false)
  - name: waiting
    expression: object.?status.?operationState.?phase.orValue('') == 'Running' && object.?status.?operationState.?message.orValue('').startsWith('waiting for healthy state of')
  - name: rejected
    expression: object.?status.?operationState.?syncResult.?resources.orValue([]).exists(result, result.?status.orValue('') == 'SyncFailed')
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: 'object.?status.?operationState.?syncResult.?resources.orValue([]).transformList(index, result, result.?hookPhase.orValue('''') == ''Running'', JSONPatch{op: ''replace'', path: ''/status/operationState/syncResult/resources/'' + string(index) + ''/hookPhase'', value: ''Succeeded''})'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-retry-rejected-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-retry-rejected-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-reinstall-with-hooks-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: add-on
    expression: object.metadata.?labels[?'novacron.io/part'].orValue('') == 'add-ons'
  - name: starts-sync
    expression: has(object.operation) && !has(oldObject.operation)
  - name: automated
    expression: object.?operation.?initiatedBy.?automated.orValue(false) == true
  - name: reinstalls
    expression: object.?operation.?sync.?resources.orValue([]).exists(resource, resource.kind == 'ServiceAccount')
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '[JSONPatch{op: ''remove'', path: ''/operation/sync/resources''}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-reinstall-with-hooks-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-reinstall-with-hooks-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-end-superseded-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: waiting
    expression: object.?status.?operationState.?phase.orValue('') == 'Running' && (has(object.status.operationState.finishedAt) || object.status.operationState.?message.orValue('').matches('^(waiting for (healthy state|deletion) of|Sync operation blocked)'))
  - name: superseded
    expression: (object.?status.?operationState.?operation.?initiatedBy.?automated.orValue(false) && !object.status.operationState.operation.?retry.?refresh.orValue(false) && (has(object.metadata.deletionTimestamp) || (object.spec.source != object.status.operationState.operation.sync.source && object.status.sync.comparedTo.source != object.status.operationState.operation.sync.source) || (object.status.sync.revision != object.status.operationState.operation.sync.revision && object.status.sync.revision.matches('^[0-9a-f]{40}$') && timestamp(object.status.reconciledAt) > timestamp(object.status.operationState.startedAt)))) || (object.?status.?operationState.?operation.?retry.?refresh.orValue(false) && object.metadata.labels['novacron.io/part'] != 'add-ons' && size(object.status.operationState.?syncResult.?revision.orValue('')) == 40 && (has(object.status.operationState.operation.sync.resources) || object.status.operationState.?syncResult.?revision.orValue('') != object.status.sync.revision) && object.status.?resources.orValue([]).exists(each, each.?syncWave.orValue(0) == -1 && each.kind == 'Application' && each.?status.orValue('') == 'OutOfSync'))
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '!object.?status.?operationState.?operation.?retry.?refresh.orValue(false) ? [JSONPatch{op: ''replace'', path: ''/status/operationState/phase'', value: ''Terminating''}] : has(object.status.operationState.operation.sync.resources) ? [JSONPatch{op: ''add'', path: ''/status/operationState/finishedAt'', value: ''2000-01-01T00:00:00Z''}, JSONPatch{op: ''remove'', path: ''/status/operationState/operation/sync/resources''}] : [JSONPatch{op: ''add'', path: ''/status/operationState/finishedAt'', value: ''2000-01-01T00:00:00Z''}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-end-superseded-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-end-superseded-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: novacron-finish-ended-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  failurePolicy: Ignore
  reinvocationPolicy: Never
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
  matchConditions:
  - name: generated
    expression: object.metadata.?labels[?'novacron.io/part'].hasValue()
  - name: not-a-dry-run
    expression: '!request.dryRun'
  - name: automated
    expression: object.?status.?operationState.?operation.?initiatedBy.?automated.orValue(false) && !object.status.operationState.operation.?retry.?refresh.orValue(false)
  - name: unfinished
    expression: object.?status.?operationState.?phase.orValue('') in ['Failed', 'Error'] && !has(object.operation)
  - name: synced
    expression: object.?status.?sync.?status.orValue('') == 'Synced'
  - name: compared
    expression: object.status.sync.comparedTo.source.targetRevision == object.spec.source.targetRevision
  - name: superseded
    expression: (object.spec.source != object.status.operationState.operation.sync.source && object.status.sync.comparedTo.source != object.status.operationState.operation.sync.source) || (object.status.sync.revision != object.status.operationState.operation.sync.revision && object.status.sync.revision.matches('^[0-9a-f]{40}$') && timestamp(object.status.reconciledAt) > timestamp(object.status.operationState.startedAt))
  - name: may-sync
    expression: has(object.spec.syncPolicy.automated) && object.spec.syncPolicy.automated.?enabled.orValue(true) && !has(object.metadata.deletionTimestamp)
  mutations:
  - patchType: JSONPatch
    jsonPatch:
      expression: '[JSONPatch{op: ''add'', path: ''/operation'', value: {''initiatedBy'': {''automated'': true}, ''sync'': {''prune'': false}}}, JSONPatch{op: ''copy'', from: ''/spec/source'', path: ''/operation/sync/source''}, JSONPatch{op: ''copy'', from: ''/status/sync/revision'', path: ''/operation/sync/revision''}, JSONPatch{op: ''copy'', from: ''/spec/syncPolicy/syncOptions'', path: ''/operation/sync/syncOptions''}, JSONPatch{op: ''copy'', from: ''/spec/syncPolicy/retry'', path: ''/operation/retry''}, JSONPatch{op: ''add'', path: ''/operation/retry/limit'', value: -1}, JSONPatch{op: ''add'', path: ''/operation/retry/refresh'', value: false}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: novacron-finish-ended-argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "-10"
spec:
  policyName: novacron-finish-ended-argocd
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: argocd
