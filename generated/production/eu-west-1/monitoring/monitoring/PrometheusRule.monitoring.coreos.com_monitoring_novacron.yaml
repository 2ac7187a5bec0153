# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: novacron
  namespace: monitoring
  labels:
    app: novacron
    app.kubernetes.io/name: novacron
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  groups:
  - name: novacron
    rules:
    - alert: NovaCronApiDown
      expr: absent(up{job="novacron-api"} == 1)
      for: 5m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: The regional API is down
        description: |-
          Prometheus cannot reach any API pod. Client requests are probably failing.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods -n novacron -l app=novacron-api -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-api-down.md
    - alert: NovaCronDwcpDown
      expr: absent(up{job="novacron-dwcp-network"} == 1)
      for: 5m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: All DWCP agents are down
        description: |-
          Prometheus cannot reach any DWCP agent. The region probably cannot receive files or VM recovery points, and its nodes cannot send data.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods -n novacron -l app=novacron-dwcp-network -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-dwcp-down.md
    - alert: NovaCronOperatorDown
      expr: absent(up{job="novacron-operator"} == 1)
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The NovaCron operator is down
        description: |-
          Prometheus cannot reach any operator pod. While the operator is down, it does not renew certificates, add or update etcd members, or expand volumes.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods -n novacron-system -l app=novacron-operator -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/operator.md#novacronoperatordown
    - alert: NovaCronNodeLost
      expr: max by (node) (kube_node_status_condition{condition="Ready", status="true"}) == 0
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A node is not ready
        description: |-
          Node {{ $labels.node }} is not ready. Any etcd member or replica store on it stays down until the node returns or you mark it out of service.
          CLUSTER=eu-west-1 NODE={{ $labels.node }}; kubectl --context $CLUSTER get pods -n novacron -o wide --field-selector spec.nodeName=$NODE
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-node-lost.md
    - alert: NovaCronRegionNotReady
      expr: (max(novacron_region_ready{job="novacron-operator"}) < 1 unless max(novacron_region_degraded{job="novacron-operator"}) < 1) or absent(max(novacron_region_ready{job="novacron-operator"}))
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The region is not ready and is not making progress
        description: |-
          A component has failed, a rollout has stalled, or the operator is not reporting. The NovaCronRegion status shows the cause.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/operator.md#novacronregionnotready
    - alert: NovaCronPodNotStarting
      expr: max by (namespace, pod) (kube_pod_container_status_waiting_reason{namespace=~"novacron|novacron-system", pod!~"novacron-spare-room-.+", reason!="CrashLoopBackOff"}) >= 1 or max by (namespace, pod) (kube_pod_init_container_status_waiting_reason{namespace=~"novacron|novacron-system", pod!~"novacron-spare-room-.+", reason!="CrashLoopBackOff"}) >= 1 or max by (namespace, pod) (kube_pod_status_unschedulable{namespace=~"novacron|novacron-system", pod!~"novacron-spare-room-.+"}) >= 1
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A pod cannot start
        description: |-
          Pod {{ $labels.namespace }}/{{ $labels.pod }} is waiting for a container image, a Secret, a volume or a node.
          CLUSTER=eu-west-1 POD={{ $labels.pod }} NAMESPACE={{ $labels.namespace }}; kubectl --context $CLUSTER describe pod $POD -n $NAMESPACE
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/pods.md#novacronpodnotstarting
    - alert: NovaCronApiErrorRate
      expr: sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[5m])) / sum(rate(http_requests_total{job="novacron-api"}[5m])) > 0.05
      for: 5m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: More than 5% of API requests are failing
        description: |-
          {{ $value | humanizePercentage }} of API requests in the last 5 minutes failed with a 5xx status.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-api-error-rate.md
    - alert: NovaCronGatewayErrorRate
      expr: max(sum by (source) (rate(novacron_gateway_responses_total{service=~"novacron-api|novacron-api-canary", response_code=~"5.."}[5m]))) / max(sum by (source) (rate(novacron_gateway_responses_total{service=~"novacron-api|novacron-api-canary", response_code=~"[1-5].."}[5m]))) > 0.05
      for: 5m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: More than 5% of API requests are failing at the gateway
        description: |-
          The ingress gateway answered {{ $value | humanizePercentage }} of API requests in the last 5 minutes with a 5xx status. This includes requests that never reached an API pod.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods -n novacron -l app=novacron-api -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-gateway-error-rate.md
    - alert: NovaCronPublicCertificateExpiry
      expr: min(novacron_gateway_certificate_end_timestamp_seconds or certmanager_certificate_expiration_timestamp_seconds{job="novacron-cert-manager"}) - time() < 14 * 86400
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The API's public certificate expires soon or is not valid
        description: |-
          The certificate of the API's public host expires within 14 days, has expired, or was never issued. Clients cannot connect without a valid certificate.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get certificates,certificaterequests -n novacron -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/certificates.md#novacronpubliccertificateexpiry
    - alert: NovaCronExternalSecretFailing
      expr: max by (namespace, name) (label_replace(externalsecret_status_condition{condition="Ready", status="False", exported_namespace=~"novacron|novacron-system|istio-system"} or externalsecret_status_condition{condition="Ready", status="False", name=~"(novacron|postgresql|redis)-.+"}, "namespace", "$1", "exported_namespace", "(.+)")) == 1
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: An ExternalSecret cannot be synced
        description: |-
          ExternalSecret {{ $labels.namespace }}/{{ $labels.name }} cannot be synced. Its Secret is missing or keeps its old content, so revoked credentials stay valid.
          CLUSTER=eu-west-1 NAMESPACE={{ $labels.namespace }}; kubectl --context $CLUSTER get events -n $NAMESPACE --field-selector involvedObject.kind=ExternalSecret
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/certificates.md#novacronexternalsecretfailing
    - alert: NovaCronApiLatency
      expr: histogram_quantile(0.95, sum by (le) (rate(http_request_duration_seconds_bucket{job="novacron-api"}[5m]))) > 0.5
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: API latency is high
        description: |-
          The 95th percentile latency of API requests is {{ $value | humanizeDuration }}.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER top pods -n novacron -l 'app in (novacron-api,novacron-consensus)'
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/api.md#novacronapilatency
    - alert: NovaCronCrashLoop
      expr: max_over_time(kube_pod_container_status_waiting_reason{namespace=~"novacron|novacron-system", reason="CrashLoopBackOff"}[5m]) >= 1
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A container is crash looping
        description: |-
          Container {{ $labels.container }} in pod {{ $labels.namespace }}/{{ $labels.pod }} exits shortly after every start.
          CLUSTER=eu-west-1 POD={{ $labels.pod }} NAMESPACE={{ $labels.namespace }} CONTAINER={{ $labels.container }}; kubectl --context $CLUSTER logs $POD -n $NAMESPACE -c $CONTAINER --previous --tail=50
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/pods.md#novacroncrashloop
    - alert: NovaCronConsensusQuorumLost
      expr: absent(novacron_consensus_has_leader{job="novacron-consensus"} >= 1) unless on () (avg(up{job="apiserver"}) <= 0.5 and avg(up{job="novacron-consensus"}) <= 0.5)
      for: 1m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: etcd has lost its quorum, and the region rejects all writes
        description: |-
          No etcd member has a leader, or Prometheus cannot reach any member. Do not delete any volumes.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods,pvc -n novacron -l app=novacron-consensus -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-consensus-quorum-lost.md
    - alert: NovaCronConsensusQuorumUnknown
      expr: absent(novacron_consensus_has_leader{job="novacron-consensus"} >= 1) and on () (avg(up{job="apiserver"}) <= 0.5 and avg(up{job="novacron-consensus"}) <= 0.5)
      for: 5m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: A Prometheus replica is cut off from etcd and from the Kubernetes API server
        description: |-
          This replica sees no etcd leader, and reaches at most half of the members. Either its zone is disconnected and the other zones still accept writes, or most of the region is down.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-consensus-quorum-unknown.md
    - alert: NovaCronConsensusZonesUnbalanced
      expr: max(novacron_region_zones_unbalanced{job="novacron-operator"}) > 0
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The etcd members are not spread evenly over the zones
        description: |-
          One zone has too many etcd members. Its loss can stop all writes, and its members may not be scheduled after a restart. The NovaCronRegion status names the member to move.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensuszonesunbalanced
    - alert: NovaCronConsensusFoundedAnew
      expr: max(novacron_region_founded_anew{job="novacron-operator"}) > 0
      for: 1m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: The etcd cluster was re-initialized with no data
        description: |-
          An empty etcd cluster has replaced the previous one. Recover the data from the old volumes or from a backup. Do not delete any volumes.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pv
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-consensus-founded-anew.md
    - alert: NovaCronConsensusMemberAway
      expr: max(sum by (pod) (novacron_consensus_members{job="novacron-consensus", role="voter", reachable="no"})) > 0
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: An etcd member is unreachable
        description: |-
          A voting etcd member is unreachable. The region now tolerates fewer failures before it loses its quorum and rejects writes.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensusmemberaway
    - alert: NovaCronConsensusCommitLatency
      expr: histogram_quantile(0.99, sum by (le) (rate(novacron_consensus_commit_duration_seconds_bucket{job="novacron-consensus"}[5m]))) > 0.25
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: etcd commit latency is high
        description: |-
          The 99th percentile latency of etcd commits is {{ $value | humanizeDuration }}. Writes are slow.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER logs -n novacron -l app=novacron-consensus -c consensus --since=15m --tail=-1 --prefix --ignore-errors | grep -E 'fdatasync|too long'
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensuscommitlatency
    - alert: NovaCronConsensusLeaderElections
      expr: max(increase(novacron_consensus_leader_changes_total{job="novacron-consensus"}[1h])) > 4
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: etcd leader elections are frequent
        description: |-
          The etcd leader changed {{ $value | humanize }} times in the last hour. Each election briefly pauses writes.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods -n novacron -l app=novacron-consensus -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensusleaderelections
    - alert: NovaCronConsensusSnapshotLate
      expr: max by (pod) (time() - novacron_consensus_last_snapshot_timestamp_seconds{job="novacron-consensus"}) > 7200 or max by (pod) (novacron_consensus_has_leader{job="novacron-consensus"}) == 1 unless max by (pod) (novacron_consensus_last_snapshot_timestamp_seconds{job="novacron-consensus"})
      for: 1h
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: An etcd member is not taking snapshots
        description: |-
          etcd member {{ $labels.pod }} has no recent local snapshot to use in a recovery from quorum loss.
          CLUSTER=eu-west-1 POD={{ $labels.pod }}; kubectl --context $CLUSTER exec $POD -n novacron -c consensus -- dwcp-runtime consensus snapshot
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensussnapshotlate
    - alert: NovaCronConsensusStoreFilling
      expr: max by (pod) (novacron_consensus_database_bytes{job="novacron-consensus"} / novacron_consensus_database_limit_bytes{job="novacron-consensus"}) > 0.85
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The etcd database is almost full
        description: |-
          The etcd database on {{ $labels.pod }} is at {{ $value | humanizePercentage }} of its size limit. At the limit, etcd rejects all writes except deletions.
          CLUSTER=eu-west-1 POD={{ $labels.pod }}; kubectl --context $CLUSTER exec $POD -n novacron -c consensus -- dwcp-runtime consensus status
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensusstorefilling
    - alert: NovaCronApiTokenExpiry
      expr: min by (name) (novacron_api_token_end_timestamp_seconds{job="novacron-api"}) - time() < 14 * 86400
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: An API token expires soon or has expired
        description: |-
          API token {{ $labels.name }} expires in {{ $value | humanizeDuration }}. Clients that use an expired token get HTTP 401.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER logs -n novacron -l app=novacron-api -c api --tail=-1 --prefix --ignore-errors | grep -E 'caller-end|ended-token'
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/api.md#novacronapitokenexpiry
    - alert: NovaCronCopiesFail
      expr: sum(novacron_api_failing_copies{job="novacron-api"}) > 0
      for: 30m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: Disk image replication is failing
        description: |-
          {{ $value }} replication job(s) have failed or keep being retried. The target regions do not have the current disk images.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER exec novacron-dwcp-store-0 -n novacron -c dwcp-network -- curl -s localhost:9101/transfers
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/transfers.md#novacroncopiesfail
    - alert: NovaCronConsensusCertificateExpiry
      expr: min(novacron_consensus_certificate_end_timestamp_seconds{job="novacron-consensus"}) - time() < 14 * 86400
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: An etcd certificate expires soon
        description: |-
          An etcd member's certificate or its CA expires in {{ $value | humanizeDuration }}. The members will then be unable to connect to each other.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get certificates,certificaterequests -n novacron -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/certificates.md#novacronconsensuscertificateexpiry
    - alert: NovaCronVmCopyLate
      expr: time() - min by (vm) (novacron_dwcp_vm_copy_due_timestamp_seconds{job=~"novacron-dwcp-network|novacron-dwcp-store"}) > 0
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A VM is missing its recovery point objective (RPO)
        description: |-
          The next recovery point of VM {{ $labels.vm }} is overdue by {{ $value | humanizeDuration }}. A failover would lose all changes since its latest one.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER exec novacron-dwcp-store-0 -n novacron -c dwcp-network -- curl -s localhost:9101/points
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/vms.md#novacronvmcopylate
    - alert: NovaCronVmCopyMissing
      expr: max by (vm) (novacron_dwcp_vm_copies{job=~"novacron-dwcp-network|novacron-dwcp-store"}) == 0 and on (vm) (novacron_dwcp_vm_copy_missing_info{job=~"novacron-dwcp-network|novacron-dwcp-store"} or max by (vm) (max_over_time(novacron_dwcp_vm_copies{job=~"novacron-dwcp-network|novacron-dwcp-store"}[1d])) == 0 and on (vm) last_over_time(novacron_dwcp_vm_copies{job=~"novacron-dwcp-network|novacron-dwcp-store"}[1h] offset 1d))
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A VM has no recovery point in this region
        description: |-
          VM {{ $labels.vm }} has no complete recovery point, so it cannot be failed over to this region. {{ with printf `novacron_dwcp_vm_copy_missing_info{vm=%q}` $labels.vm | query }}The last sync failed: {{ . | first | label "reason" }}{{ else }}No sync has completed for a day.{{ end }}
          CLUSTER=eu-west-1; kubectl --context $CLUSTER exec novacron-dwcp-store-0 -n novacron -c dwcp-network -- curl -s localhost:9101/points
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/vms.md#novacronvmcopymissing
    - alert: NovaCronVmCopyDamaged
      expr: max by (vm) (max_over_time(novacron_dwcp_vm_damaged_copies{job=~"novacron-dwcp-network|novacron-dwcp-store"}[1h])) > 0
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: Recovery points of a VM are damaged
        description: |-
          Verification found {{ $value }} damaged recovery points of VM {{ $labels.vm }}. They cannot be used for a failover, and the replica store's volume may be failing.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER exec novacron-dwcp-store-0 -n novacron -c dwcp-network -- curl -s localhost:9101/points
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/vms.md#novacronvmcopydamaged
    - alert: NovaCronVmVerificationLate
      expr: time() - min by (vm) (novacron_dwcp_vm_verification_due_timestamp_seconds{job=~"novacron-dwcp-network|novacron-dwcp-store"}) > 0
      for: 1h
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: Recovery points of a VM have not been verified in time
        description: |-
          The verification of VM {{ $labels.vm }} is overdue by {{ $value | humanizeDuration }}. Damage to its recovery points could go unnoticed until a failover.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER exec novacron-dwcp-store-0 -n novacron -c dwcp-network -- curl -s localhost:9101/points
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/vms.md#novacronvmverificationlate
    - alert: NovaCronVmDrillLate
      expr: time() - max(novacron_dwcp_vm_drill_due_timestamp_seconds{job=~"novacron-dwcp-network|novacron-dwcp-store"}) > 0
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The VM test failover has failed or is overdue
        description: |-
          The last test failover of all VMs failed, or none has passed within store.recovery.drillDays. The VMs replicated to this region might not boot in a real failover.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER exec novacron-dwcp-store-0 -n novacron -c dwcp-network -- curl -s localhost:9101/points
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/vms.md#novacronvmdrilllate
    - alert: NovaCronDwcpCertificateExpiry
      expr: min(novacron_dwcp_certificate_end_timestamp_seconds{job=~"novacron-dwcp-network|novacron-dwcp-store"}) - time() < 14 * 86400
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A DWCP agent certificate expires soon
        description: |-
          A DWCP agent's certificate or its CA expires in {{ $value | humanizeDuration }}. Transfers between this region and other regions will then fail.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get certificates,certificaterequests -n novacron -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/certificates.md#novacrondwcpcertificateexpiry
    - alert: NovaCronDwcpPacketLoss
      expr: avg by (peer) (novacron_dwcp_packet_loss_ratio{job=~"novacron-dwcp-network|novacron-dwcp-store"}) > 0.02
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: Packet loss to another region is high
        description: |-
          {{ $value | humanizePercentage }} of the packets sent to {{ $labels.peer }} are lost. Transfers to that region are slow.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron -o jsonpath='{.items[*].status.links}'
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/transfers.md#novacrondwcppacketloss
    - alert: NovaCronDwcpCompressionFailures
      expr: sum(rate(novacron_dwcp_encoding_failures_total{job=~"novacron-dwcp-network|novacron-dwcp-store"}[5m])) / sum(rate(novacron_dwcp_encoded_blocks_total{job=~"novacron-dwcp-network|novacron-dwcp-store"}[5m])) > 0.01
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: DWCP blocks are arriving corrupted
        description: |-
          {{ $value | humanizePercentage }} of blocks fail decoding or checksum verification and are resent. Files arrive intact, but transfers use more bandwidth.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER logs -n novacron -l 'app in (novacron-dwcp-network,novacron-dwcp-store)' -c dwcp-network --tail=-1 --prefix --ignore-errors | grep -E corrupt
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/transfers.md#novacrondwcpcompressionfailures
    - alert: NovaCronDwcpConnectionsDegraded
      expr: sum by (peer) (novacron_dwcp_connections{job=~"novacron-dwcp-network|novacron-dwcp-store", state="degraded"}) / sum by (peer) (novacron_dwcp_connections{job=~"novacron-dwcp-network|novacron-dwcp-store"}) > 0.2
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: Connections to another region are degraded
        description: |-
          {{ $value | humanizePercentage }} of the connections to {{ $labels.peer }} are losing packets or cannot be established. Transfers to that region are slow or stalled.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get novacronregions -n novacron -o jsonpath='{.items[*].status.links}'
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/transfers.md#novacrondwcpconnectionsdegraded
    - alert: NovaCronDwcpStoreAway
      expr: absent(kube_statefulset_status_replicas_ready{namespace="novacron", statefulset="novacron-dwcp-store"} >= 1) or absent(up{job="novacron-dwcp-store"} == 1)
      for: 10m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: The replica store is down
        description: |-
          The replica store's pod is not ready or is unreachable. The region cannot receive files or VM recovery points until the pod is back.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods,pvc -n novacron -l app=novacron-dwcp-store -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-dwcp-store-away.md
    - alert: NovaCronMemoryHigh
      expr: ((max by (namespace, pod, container) (container_memory_working_set_bytes{namespace=~"novacron|novacron-system", container!=""}) - max by (namespace, pod, container) (container_memory_total_active_file_bytes{namespace=~"novacron|novacron-system", container!=""})) or max by (namespace, pod, container) (container_memory_working_set_bytes{namespace=~"novacron|novacron-system", container!=""})) / max by (namespace, pod, container) (kube_pod_container_resource_limits{namespace=~"novacron|novacron-system", resource="memory"}) > 0.9
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A container is close to its memory limit
        description: |-
          Container {{ $labels.container }} in pod {{ $labels.namespace }}/{{ $labels.pod }} is using {{ $value | humanizePercentage }} of its memory limit, excluding the page cache. At 100%, the kernel kills it.
          CLUSTER=eu-west-1 NAMESPACE={{ $labels.namespace }}; kubectl --context $CLUSTER top pods -n $NAMESPACE --containers --sort-by=memory
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/pods.md#novacronmemoryhigh
    - alert: NovaCronOutOfMemory
      expr: max by (namespace, pod, container) (increase(novacron_consensus_memory_kills_total{job="novacron-consensus"}[1h])) > 0 or max by (namespace, pod, container) (increase(kube_pod_container_status_restarts_total{namespace=~"novacron|novacron-system"}[1h])) > 0 and max by (namespace, pod, container) (kube_pod_container_status_last_terminated_reason{namespace=~"novacron|novacron-system", reason="OOMKilled"}) == 1
      for: 0m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A container ran out of memory
        description: |-
          Container {{ $labels.container }} in pod {{ $labels.namespace }}/{{ $labels.pod }} exceeded its memory limit in the last hour, and the kernel killed one of its processes.
          CLUSTER=eu-west-1 POD={{ $labels.pod }} NAMESPACE={{ $labels.namespace }}; kubectl --context $CLUSTER describe pod $POD -n $NAMESPACE
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/pods.md#novacronoutofmemory
    - alert: NovaCronCpuHigh
      expr: sum by (namespace, pod, container) (rate(container_cpu_usage_seconds_total{namespace=~"novacron|novacron-system", container!=""}[5m])) / max by (namespace, pod, container) (kube_pod_container_resource_requests{namespace=~"novacron|novacron-system", resource="cpu"}) > 0.9
      for: 15m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A container is using more than 90% of its CPU request
        description: |-
          Container {{ $labels.container }} in pod {{ $labels.namespace }}/{{ $labels.pod }} is using {{ $value | humanizePercentage }} of its CPU request. It can slow down if its node has no spare CPU.
          CLUSTER=eu-west-1 NAMESPACE={{ $labels.namespace }}; kubectl --context $CLUSTER top pods -n $NAMESPACE --containers --sort-by=cpu
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/pods.md#novacroncpuhigh
    - alert: NovaCronPostgresqlWritesBlocked
      expr: absent(cnpg_pg_replication_streaming_replicas{job="novacron-postgresql"} >= 2)
      for: 2m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: PostgreSQL writes are blocked
        description: |-
          PostgreSQL has no primary, or too few replicas are connected to confirm a commit. Writes fail or wait.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get cluster.postgresql.cnpg.io,pods,pvc -n novacron -l app=novacron-postgresql -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-postgresql-writes-blocked.md
    - alert: NovaCronPostgresqlReplicaLag
      expr: max by (pod) ((cnpg_pg_replication_lag{job="novacron-postgresql"} > 300 or cnpg_pg_replication_is_wal_receiver_up{job="novacron-postgresql"} == 0 and on (pod) cnpg_pg_replication_in_recovery{job="novacron-postgresql"} == 1) unless on (pod) cnpg_collector_replica_mode{job="novacron-postgresql"} == 1)
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A PostgreSQL replica is lagging
        description: |-
          Replica {{ $labels.pod }} is more than 5 minutes behind the primary or is not receiving changes. Clients that read from it see stale data.
          CLUSTER=eu-west-1 POD={{ $labels.pod }}; kubectl --context $CLUSTER logs $POD -n novacron -c postgres --tail=50
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-postgresql-replica-lag.md
    - alert: NovaCronPostgresqlArchiveLate
      expr: max(cnpg_collector_pg_wal_archive_status{job="novacron-postgresql", value="ready"}) > 10 or time() - max(barman_cloud_cloudnative_pg_io_last_available_backup_timestamp{job="novacron-postgresql"}) > 108000
      for: 30m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: PostgreSQL archiving is behind
        description: |-
          More than 10 WAL files are waiting to be archived, or the last base backup is more than 30 hours old. A restore would lose any changes that are not archived.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER logs -n novacron -l app=novacron-postgresql -c plugin-barman-cloud --tail=20 --prefix --ignore-errors
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-postgresql-archive-late.md
    - alert: NovaCronRedisKeysUnserved
      expr: absent(redis_cluster_slots_ok{job="novacron-redis"} >= 16384)
      for: 2m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: Some or all Redis keys are unavailable
        description: |-
          A Redis master is down and no replica has taken over, or no server is responding. Requests for the affected keys fail.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get rediscluster,pods -n novacron -l app=novacron-redis -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-redis-keys-unserved.md
    - alert: NovaCronVolumeSpace
      expr: kubelet_volume_stats_available_bytes{namespace=~"novacron|novacron-system"} / kubelet_volume_stats_capacity_bytes{namespace=~"novacron|novacron-system"} < 0.15
      for: 10m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A volume is almost full
        description: |-
          PVC {{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} free space. When it is full, its pod can no longer write data.
          CLUSTER=eu-west-1 CLAIM={{ $labels.persistentvolumeclaim }} NAMESPACE={{ $labels.namespace }}; kubectl --context $CLUSTER describe pvc $CLAIM -n $NAMESPACE
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/pods.md#novacronvolumespace
    - alert: NovaCronBackupFailed
      expr: max_over_time((time() * (sum by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"} + velero_backup_partial_failure_total{schedule=~"novacron-.+"} + velero_backup_validation_failure_total{schedule=~"novacron-.+"}) > bool sum by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"} offset 1m + velero_backup_partial_failure_total{schedule=~"novacron-.+"} offset 1m + velero_backup_validation_failure_total{schedule=~"novacron-.+"} offset 1m)))[25h:1m]) > ((max by (schedule) (velero_backup_last_successful_timestamp{schedule=~"novacron-.+"}) and max by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"})) or 0 * sum by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"} + velero_backup_partial_failure_total{schedule=~"novacron-.+"} + velero_backup_validation_failure_total{schedule=~"novacron-.+"}))
      for: 5m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The latest backup failed or partially failed
        description: |-
          The latest backup of Velero schedule {{ $labels.schedule }} is incomplete. A restore might have to use an older backup.
          CLUSTER=eu-west-1 SCHEDULE={{ $labels.schedule }}; kubectl --context $CLUSTER get backups.velero.io -l velero.io/schedule-name=$SCHEDULE -n velero -o custom-columns=NAME:.metadata.name,STATUS:.status.phase,ERRORS:.status.errors,HOOKS:.status.hookStatus.hooksFailed,WHY:.status.failureReason
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/backups.md#novacronbackupfailed
    - alert: NovaCronBackupLate
      expr: time() - (max by (schedule) (velero_backup_last_successful_timestamp{schedule="novacron-hourly-backup"}) and max by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"})) > 7200 or time() - (max by (schedule) (velero_backup_last_successful_timestamp{schedule=~"novacron-daily-full-backup|novacron-cross-region-backup"}) and max by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"})) > 108000 or absent(velero_backup_last_successful_timestamp{schedule="novacron-hourly-backup"}) or (max by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"}) and max by (schedule) (velero_backup_failure_total{schedule=~"novacron-daily-full-backup|novacron-cross-region-backup"} offset 30h) unless (max by (schedule) (velero_backup_last_successful_timestamp{schedule=~"novacron-.+"}) and max by (schedule) (velero_backup_failure_total{schedule=~"novacron-.+"})))
      for: 90m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: There is no recent successful backup
        description: |-
          Velero schedule {{ $labels.schedule }} has no recent successful backup. A restore would lose all changes since its last one.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods,schedules.velero.io,backupstoragelocations -n velero
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-backup-late.md
    - alert: NovaCronBackupUploadFailed
      expr: sum(increase(podVolume_data_upload_failure_total[1h])) > 0 or sum(podVolume_data_upload_failure_total unless count_over_time(podVolume_data_upload_failure_total[15m] offset 1h)) > 0 or sum(increase(podVolume_data_upload_cancel_total[1h])) > 0 or sum(podVolume_data_upload_cancel_total unless count_over_time(podVolume_data_upload_cancel_total[15m] offset 1h)) > 0
      for: 1m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A backup could not upload volume data
        description: |-
          Velero uploads to object storage failed or were canceled in the last hour. The affected backups cannot restore those volumes.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get datauploads -n velero -o custom-columns=NAME:.metadata.name,STATUS:.status.phase,NODE:.status.node,WHY:.status.message
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/backups.md#novacronbackupuploadfailed
    - alert: NovaCronBackupWithoutConsensus
      expr: absent(kube_deployment_status_replicas_available{namespace="novacron", deployment="novacron-consensus-backup"} >= 1)
      for: 15m
      labels:
        severity: critical
        environment: production
        region: eu-west-1
      annotations:
        summary: New backups contain no etcd snapshot
        description: |-
          The pod that takes the etcd snapshot for each backup is not running. Velero still marks backups as completed, but they cannot restore etcd.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER describe pods -n novacron -l app=novacron-consensus-backup
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/novacron-backup-without-consensus.md
    - alert: NovaCronBackupWithoutVolume
      expr: max by (namespace, persistentvolumeclaim) (label_replace(novacron_backup_volume_missing{job="novacron-operator"}, "namespace", "$1", "claim_namespace", "(.+)")) > 0
      for: 30m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: A volume is in no recent backup
        description: |-
          No recent backup has the data of PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }}. If the volume is lost, its current data cannot be restored.
          CLUSTER=eu-west-1 NAMESPACE={{ $labels.namespace }} CLAIM={{ $labels.persistentvolumeclaim }}; kubectl --context $CLUSTER logs -n novacron-system -l app=novacron-operator --tail=-1 | grep $NAMESPACE/$CLAIM
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/backups.md#novacronbackupwithoutvolume
    - alert: NovaCronBackupCheckFailed
      expr: time() - max(novacron_backup_check_timestamp_seconds{job="novacron-operator"}) > 900
      for: 30m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The operator cannot check the volumes' backups
        description: |-
          The operator cannot read the volumes or Velero's uploads. A volume could be missing from the backups without an alert.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER logs -n novacron-system -l app=novacron-operator --tail=-1 | grep backup-coverage
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/backups.md#novacronbackupcheckfailed
    - alert: NovaCronDrillFailed
      expr: max(novacron_drill_passed{job="novacron-operator"}) < 1
      for: 150m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The last restore test failed
        description: |-
          The restore test could not restore and read the latest backup. That backup might be unusable if the region is lost.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER describe configmap novacron-drill -n novacron-drill
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/backups.md#novacrondrillfailed
    - alert: NovaCronDrillMissed
      expr: time() - max(novacron_drill_begun_timestamp_seconds{job="novacron-operator"} or kube_cronjob_created{namespace="novacron-drill", cronjob="novacron-drill"}) > 3024000 or absent(novacron_drill_begun_timestamp_seconds{job="novacron-operator"} or kube_cronjob_created{namespace="novacron-drill", cronjob="novacron-drill"})
      for: 1h
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: No restore test has run for 35 days
        description: |-
          The region's recent backups have not been tested and might not be restorable.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get cronjobs,jobs,pods -n novacron-drill
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/backups.md#novacrondrillmissed
    - alert: NovaCronApiErrorBudget
      expr: ((sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[1h])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[1h])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[1h])) > 0.0144 and (sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[5m])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[5m])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[5m])) > 0.0144) or ((sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[6h])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[6h])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[6h])) > 0.006 and (sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[30m])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[30m])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[30m])) > 0.006) or ((sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[1d])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[1d])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[1d])) > 0.003 and (sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[2h])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[2h])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[2h])) > 0.003) or ((sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[3d])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[3d])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[3d])) > 0.001 and (sum(rate(http_requests_total{job="novacron-api", code=~"5.."}[6h])) - (sum(rate(novacron_api_store_away_total{job="novacron-api"}[6h])) or vector(0))) / sum(rate(http_requests_total{job="novacron-api"}[6h])) > 0.001)
      for: 2m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The regional API is using up its 30-day error budget too fast
        description: |-
          The regional API has a failure rate of {{ $value | humanizePercentage }}. Its SLO allows 0.1% over 30 days.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER logs -n novacron -l app=novacron-api -c api --since=6h --tail=-1 --prefix --ignore-errors | grep -E request-fault
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/api.md#novacronapierrorbudget
    - alert: NovaCronConsensusErrorBudget
      expr: (1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[1h])) > 0.0144 and 1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[5m])) > 0.0144) or (1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[6h])) > 0.006 and 1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[30m])) > 0.006) or (1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[1d])) > 0.003 and 1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[2h])) > 0.003) or (1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[3d])) > 0.001 and 1 - max(avg_over_time(novacron_consensus_quorum_held{job="novacron-consensus"}[6h])) > 0.001)
      for: 2m
      labels:
        severity: warning
        environment: production
        region: eu-west-1
      annotations:
        summary: The etcd cluster is using up its 30-day error budget too fast
        description: |-
          The etcd cluster has a failure rate of {{ $value | humanizePercentage }}. Its SLO allows 0.1% over 30 days.
          CLUSTER=eu-west-1; kubectl --context $CLUSTER get pods -n novacron -l app=novacron-consensus -o wide
        runbook_url: https://github.com/novacron/novacron/blob/main/docs/runbooks/etcd.md#novacronconsensuserrorbudget
