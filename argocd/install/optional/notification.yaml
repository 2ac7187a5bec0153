# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/optional/notification.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-notifications-cm
  namespace: argocd
data:
  trigger.on-novacron-stuck: |
    - send:
      - novacron-stuck
      when: '!("argocd.argoproj.io/ignore-healthcheck" in (app.metadata.annotations ??
        {})) && ((any(app.status?.conditions ?? [], .type endsWith "Error" && .lastTransitionTime
        != nil && time.Now().Sub(time.Parse(.lastTransitionTime)).Minutes() >= 5)) ||
        (app.status?.operationState?.phase in ["Failed", "Error"] && (app.status?.sync?.status
        != "Synced" || "novacron.io/has-hooks" in (app.metadata.annotations ?? {})) &&
        app.status?.operationState?.finishedAt != nil && time.Now().Sub(time.Parse(app.status?.operationState?.finishedAt)).Minutes()
        >= 5) || ("novacron.io/region" in (app.metadata.labels ?? {}) && app.status?.operationState?.phase
        == "Running" && (app.status?.operationState?.retryCount ?? 0) >= 3) || ("novacron.io/region"
        in (app.metadata.labels ?? {}) && app.status?.operationState?.phase == "Running"
        && app.status?.operationState?.startedAt != nil && time.Now().Sub(time.Parse(app.status?.operationState?.startedAt)).Minutes()
        >= 30) || ("novacron.io/region" in (app.metadata.labels ?? {}) && app.status?.health?.status
        != "Healthy" && app.status?.health?.lastTransitionTime != nil && time.Now().Sub(time.Parse(app.status?.health?.lastTransitionTime)).Minutes()
        >= 30))'
    - oncePer: app.status?.sync?.revision
      send:
      - novacron-stuck
      when: '!("novacron.io/region" in (app.metadata.labels ?? {})) && app.status?.operationState?.phase
        == "Running" && (app.status?.operationState?.retryCount ?? 0) >= 3 && any(app.status?.operationState?.syncResult?.resources
        ?? [], .status == "SyncFailed" && !((.message ?? "") matches "novacron-region-order|novacron-freezes"))'
    - send:
      - novacron-old-override
      when: '"novacron.io/override" in (app.metadata.annotations ?? {}) && any(app.metadata.managedFields
        ?? [], toJSON(.fieldsV1) contains ''"f:novacron.io/override"'' && .time != nil
        && time.Now().Sub(time.Parse(.time)).Minutes() >= 1440)'
  template.novacron-stuck: |
    email:
      subject: An Argo CD rollout is stuck
    message: A rollout is stuck at {{.app.metadata.name}}, which is {{.app.status.sync.status}}
      and {{.app.status.health.status}}. Run `novacron status`, and see https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-rollout-stuck.md
    webhook:
      novacron:
        body: '{"text": "A rollout is stuck at {{.app.metadata.name}}, which is {{.app.status.sync.status}}
          and {{.app.status.health.status}}. Run `novacron status`, and see https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-rollout-stuck.md"}'
        method: POST
  template.novacron-old-override: |
    email:
      subject: An Argo CD rollout is stuck
    message: '{{.app.metadata.name}} has been under an override for over 24 hours, so
      its region and later waves receive no changes. Run `novacron status`, and see https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-rollout-stuck.md'
    webhook:
      novacron:
        body: '{"text": "{{.app.metadata.name}} has been under an override for over 24
          hours, so its region and later waves receive no changes. Run `novacron status`,
          and see https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-rollout-stuck.md"}'
        method: POST
