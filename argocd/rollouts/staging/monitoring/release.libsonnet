// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/staging/monitoring/release.libsonnet
// Evaluates to the ID of the layer's release, which is a hash of its manifests.
local files = [
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_novacron-api.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_novacron-consensus.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_novacron-dwcp-network.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_novacron-dwcp-store.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_novacron-gateway.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_novacron-operator.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PodMonitor.monitoring.coreos.com_monitoring_velero.yaml",
  importstr "../../../../generated/staging/us-east-1/monitoring/monitoring/PrometheusRule.monitoring.coreos.com_monitoring_novacron.yaml",
];
std.substr(std.sha256(std.join("", std.map(std.sha256, files))), 0, 32)
