# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/optional/alert.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: novacron-rollouts
  namespace: argocd
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: delivery
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  groups:
  - name: novacron-rollouts
    rules:
    - alert: NovaCronRolloutStuck
      expr: (group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace!="argocd"}) unless group by (name) (argocd_app_info{name=~"novacron-.+", sync_status="Synced", health_status="Healthy", operation=""})) or (group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace="argocd", sync_status="Unknown"})) or (group by (name) (label_replace(group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace="argocd", sync_status="OutOfSync", name=~".+-rollout"}), "layer", "$1", "name", ".+?-([^-]+)(?:-rollout)?") unless on (layer) label_replace(group by (name) (changes(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded"}[60s]) > 0 or (last_over_time(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded"}[60s]) unless last_over_time(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded"}[15m] offset 60s))), "layer", "$1", "name", ".+?-([^-]+)(?:-rollout)?"))) or (group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace="argocd", sync_status="OutOfSync"}) unless on () group by (name) (changes(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded"}[60s]) > 0 or (last_over_time(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded"}[60s]) unless last_over_time(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded"}[15m] offset 60s)))) or (group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace="argocd", sync_status="OutOfSync"}) and time() - (max_over_time(((group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace="argocd", sync_status="Synced"}) or group by (name) (changes(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded", name=~".+-rollout"}[600s]) > 0 or (last_over_time(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded", name=~".+-rollout"}[600s]) unless last_over_time(argocd_app_sync_total{name=~"novacron-.+", phase="Succeeded", name=~".+-rollout"}[15m] offset 600s)))) * time())[91800s:5m]) or min_over_time((group by (name) (argocd_app_info{name=~"novacron-.+", dest_namespace="argocd"}) * time())[91800s:5m])) > 1800 * scalar(clamp(count(group by (dest_server) (argocd_app_info{name=~"novacron-.+", dest_namespace!="argocd"})) - 1, 1, 50))) or (absent(argocd_app_info{name=~"novacron-.+"}))
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: An Argo CD rollout is stuck
        description: '{{ if $labels.name }}The Application {{ $labels.name }} is not Synced and Healthy, so later regions receive no changes. Run `novacron status`.{{ else }}Prometheus has no metrics of NovaCron''s Applications.{{ end }}'
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-rollout-stuck.md
