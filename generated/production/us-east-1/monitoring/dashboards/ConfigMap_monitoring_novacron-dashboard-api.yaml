# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: novacron-dashboard-api
  namespace: monitoring
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: dashboards
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
    grafana_dashboard: "1"
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    kustomize.toolkit.fluxcd.io/substitute: disabled
data:
  novacron-api.json: |
    {
      "uid": "novacron-api",
      "title": "NovaCron: API",
      "tags": [
        "novacron"
      ],
      "schemaVersion": 39,
      "editable": false,
      "graphTooltip": 1,
      "time": {
        "from": "now-6h",
        "to": "now"
      },
      "refresh": "1m",
      "annotations": {
        "list": []
      },
      "links": [
        {
          "title": "Other dashboards",
          "type": "dashboards",
          "tags": [
            "novacron"
          ],
          "asDropdown": true,
          "includeVars": true,
          "keepTime": true,
          "icon": "",
          "tooltip": "",
          "targetBlank": false,
          "url": ""
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Prometheus",
            "type": "datasource",
            "query": "prometheus"
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "Request rate by status code",
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 0,
            "y": 0
          },
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps"
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true,
              "calcs": []
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum by (code) (rate(http_requests_total{job=\"novacron-api\"}[$__rate_interval]))",
              "legendFormat": "{{code}}",
              "instant": false,
              "range": true
            }
          ]
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Error budget remaining (30 days)",
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 12,
            "y": 0
          },
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "noValue": "needs 30 days of data"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "fields": "",
              "values": false
            },
            "orientation": "auto",
            "graphMode": "none",
            "colorMode": "value",
            "justifyMode": "auto",
            "textMode": "value",
            "wideLayout": true,
            "showPercentChange": false,
            "percentChangeColorMode": "standard"
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "(1 - ((sum(rate(http_requests_total{job=\"novacron-api\", code=~\"5..\"}[30d])) - (sum(rate(novacron_api_store_away_total{job=\"novacron-api\"}[30d])) or vector(0))) / sum(rate(http_requests_total{job=\"novacron-api\"}[30d])) or vector(0)) / 0.001) and count_over_time(count(http_requests_total{job=\"novacron-api\"})[30d:1h]) >= 696",
              "legendFormat": "remaining",
              "instant": true,
              "range": false
            }
          ]
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Request latency",
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 0,
            "y": 8
          },
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s"
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true,
              "calcs": []
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.5, sum by (le) (rate(http_request_duration_seconds_bucket{job=\"novacron-api\"}[$__rate_interval])))",
              "legendFormat": "p50",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.95, sum by (le) (rate(http_request_duration_seconds_bucket{job=\"novacron-api\"}[$__rate_interval])))",
              "legendFormat": "p95",
              "instant": false,
              "range": true
            },
            {
              "refId": "C",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.99, sum by (le) (rate(http_request_duration_seconds_bucket{job=\"novacron-api\"}[$__rate_interval])))",
              "legendFormat": "p99",
              "instant": false,
              "range": true
            }
          ]
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Request latency by method (p95)",
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 12,
            "y": 8
          },
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s"
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true,
              "calcs": []
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "histogram_quantile(0.95, sum by (le, method) (rate(http_request_duration_seconds_bucket{job=\"novacron-api\"}[$__rate_interval])))",
              "legendFormat": "{{method}}",
              "instant": false,
              "range": true
            }
          ]
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Autoscaler replicas",
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 0,
            "y": 16
          },
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none"
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true,
              "calcs": []
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max(kube_horizontalpodautoscaler_status_current_replicas{horizontalpodautoscaler=\"novacron-api-hpa\"}) or max(kube_deployment_status_replicas{namespace=\"novacron\", deployment=\"novacron-api\"})",
              "legendFormat": "current",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max(kube_horizontalpodautoscaler_status_desired_replicas{horizontalpodautoscaler=\"novacron-api-hpa\"}) or max(kube_deployment_spec_replicas{namespace=\"novacron\", deployment=\"novacron-api\"})",
              "legendFormat": "desired",
              "instant": false,
              "range": true
            },
            {
              "refId": "C",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "max(kube_horizontalpodautoscaler_spec_max_replicas{horizontalpodautoscaler=\"novacron-api-hpa\"})",
              "legendFormat": "maximum",
              "instant": false,
              "range": true
            }
          ]
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "CPU usage relative to requests",
          "gridPos": {
            "h": 8,
            "w": 12,
            "x": 12,
            "y": 16
          },
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit"
            },
            "overrides": []
          },
          "options": {
            "legend": {
              "displayMode": "list",
              "placement": "bottom",
              "showLegend": true,
              "calcs": []
            },
            "tooltip": {
              "mode": "multi",
              "sort": "desc"
            }
          },
          "targets": [
            {
              "refId": "A",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "expr": "sum(rate(container_cpu_usage_seconds_total{namespace=\"novacron\", container=\"api\"}[$__rate_interval])) / sum(kube_pod_container_resource_requests{namespace=\"novacron\", container=\"api\", resource=\"cpu\"})",
              "legendFormat": "all pods",
              "instant": false,
              "range": true
            }
          ]
        }
      ]
    }
