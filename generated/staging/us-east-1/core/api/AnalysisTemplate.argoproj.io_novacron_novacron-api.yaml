# Made by novacron from fleet/staging.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata:
  name: novacron-api
  namespace: novacron
  labels:
    app: novacron-api
    app.kubernetes.io/name: novacron-api
    app.kubernetes.io/component: api
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
    argocd.argoproj.io/sync-options: SkipDryRunOnMissingResource=true
spec:
  args:
  - name: hash
  metrics:
  - name: error-rate
    initialDelay: 2m
    interval: 1m
    count: 5
    failureLimit: 1
    consecutiveErrorLimit: 24
    successCondition: result[0] <= 0.05
    provider:
      prometheus:
        address: http://prometheus.monitoring.svc:9090
        query: ((((sum(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", code=~"5.."} - http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", code=~"5.."} offset 2m >= 0 or http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", code=~"5.."}) or vector(0)) - (sum(novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)) - 1) / ((sum(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)) > 0) - (((sum(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", code=~"5.."} - http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", code=~"5.."} offset 2m >= 0 or http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", code=~"5.."}) or vector(0)) - (sum(novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0))) / ((sum(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0)) > 0) > 0 or vector(0)) - 2 * sqrt((((sum(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", code=~"5.."} - http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", code=~"5.."} offset 2m >= 0 or http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", code=~"5.."}) or vector(0)) - (sum(novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0))) / ((sum(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0)) > 0) > 0 or vector(0)) / (sum(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)))) or on () vector(0)) and on () (max(max_over_time(up{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}[1m])) == 1 and max(max_over_time(up{job="novacron-api"}[1m] offset 2m)) == 1 and count(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}))
        timeout: 10
  - name: slow-requests
    initialDelay: 2m
    interval: 1m
    count: 5
    failureLimit: 1
    consecutiveErrorLimit: 24
    successCondition: result[0] <= 0.05
    provider:
      prometheus:
        address: http://prometheus.monitoring.svc:9090
        query: ((((sum(http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)) - (sum(http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="0.5"} - http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="0.5"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="0.5"}) or vector(0)) - (sum(novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)) - 1) / ((sum(http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)) > 0) - (((sum(http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)) - (sum(http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="0.5"} - http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="0.5"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="0.5"}) or vector(0)) - (sum(novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0))) / ((sum(http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)) > 0) > 0 or vector(0)) - 2 * sqrt((((sum(http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)) - (sum(http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="0.5"} - http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="0.5"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="0.5"}) or vector(0)) - (sum(novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 2m >= 0 or novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0))) / ((sum(http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)) > 0) > 0 or vector(0)) / (sum(http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"} - http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"} offset 2m >= 0 or http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"}) or vector(0)))) or on () vector(0)) and on () (max(max_over_time(up{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}[1m])) == 1 and max(max_over_time(up{job="novacron-api"}[1m] offset 2m)) == 1 and count(http_request_duration_seconds_bucket{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+", le="+Inf"}))
        timeout: 10
  - name: store-error-rate
    initialDelay: 2m
    interval: 1m
    count: 5
    failureLimit: 2
    consecutiveErrorLimit: 24
    successCondition: result[0] <= 0.05
    provider:
      prometheus:
        address: http://prometheus.monitoring.svc:9090
        query: (((((sum(novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)) - 1) / ((sum(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)) > 0) - (((sum(novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0))) / ((sum(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0)) > 0) > 0 or vector(0)) - 2 * sqrt((((sum(novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or novacron_api_store_away_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0))) / ((sum(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}) or vector(0)) > 0) > 0 or vector(0)) / (sum(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} - http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} offset 1m >= 0 or http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) or vector(0)))) unless ((count(count_over_time(up{job="novacron-dwcp-store"}[1h])) unless max(up{job="novacron-dwcp-store"} * up{job="novacron-dwcp-store"} offset 1m) == 1) or (count(count_over_time(novacron_consensus_has_leader{job="novacron-consensus"}[1h])) unless max(min_over_time(novacron_consensus_has_leader{job="novacron-consensus"}[1m])) == 1))) or on () vector(0)) and on () (max(max_over_time(up{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}[1m])) == 1 and max(max_over_time(up{job="novacron-api"}[1m] offset 2m)) == 1 and count(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) and count(novacron_api_store_away_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}))
        timeout: 10
  - name: scraped-pods
    initialDelay: 2m
    interval: 1m
    count: 5
    failureLimit: 1
    consecutiveErrorLimit: 24
    successCondition: result[0] <= 0
    provider:
      prometheus:
        address: http://prometheus.monitoring.svc:9090
        query: ((absent(up{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"} == 1)) or on () vector(0)) and on () (max(max_over_time(up{job="novacron-api"}[1m])) == 1 and max(max_over_time(up{job="novacron-api"}[1m] offset 2m)) == 1)
        timeout: 10
  - name: version-unreached
    initialDelay: 2m
    interval: 1m
    count: 5
    failureLimit: 1
    consecutiveErrorLimit: 24
    successCondition: result[0] <= 100
    provider:
      prometheus:
        address: http://prometheus.monitoring.svc:9090
        query: ((sum(increase(http_requests_total{job="novacron-api", pod!~"novacron-api-{{args.hash}}-.+"}[10m])) and sum(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) == 0) or on () vector(0)) and on () (max(max_over_time(up{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}[1m])) == 1 and max(max_over_time(up{job="novacron-api"}[1m] offset 2m)) == 1 and count(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}))
        timeout: 10
  - name: gateway-error-rate
    initialDelay: 2m
    interval: 1m
    count: 5
    failureLimit: 1
    consecutiveErrorLimit: 24
    successCondition: result[0] <= 0.05
    provider:
      prometheus:
        address: http://prometheus.monitoring.svc:9090
        query: ((((max(sum by (source) ((novacron_gateway_responses_total{service=~"novacron-api", response_code=~"5.."} - novacron_gateway_responses_total{service=~"novacron-api", response_code=~"5.."} offset 2m >= 0 or novacron_gateway_responses_total{service=~"novacron-api", response_code=~"5.."}) and on (pod) up{job="novacron-gateway"} offset 2m == 1)) or vector(0)) - (sum(http_requests_total{job="novacron-api", code=~"5.."} - http_requests_total{job="novacron-api", code=~"5.."} offset 3m >= 0 or http_requests_total{job="novacron-api", code=~"5.."}) or vector(0)) - 1) / ((max(sum by (source) ((novacron_gateway_responses_total{service=~"novacron-api", response_code=~"[1-5].."} - novacron_gateway_responses_total{service=~"novacron-api", response_code=~"[1-5].."} offset 2m >= 0 or novacron_gateway_responses_total{service=~"novacron-api", response_code=~"[1-5].."}) and on (pod) up{job="novacron-gateway"} offset 2m == 1)) or vector(0)) > 0)) or on () vector(0)) and on () (max(max_over_time(up{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}[1m])) == 1 and max(max_over_time(up{job="novacron-api"}[1m] offset 2m)) == 1 and count(http_requests_total{job="novacron-api", pod=~"novacron-api-{{args.hash}}-.+"}) and count(up{job="novacron-gateway"} == 1 and up{job="novacron-gateway"} offset 2m == 1 and on (pod) novacron_gateway_reporting))
        timeout: 10
