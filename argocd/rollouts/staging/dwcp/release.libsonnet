// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/staging/dwcp/release.libsonnet
// Evaluates to the ID of the layer's release, which is a hash of its manifests.
local files = [
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/Certificate.cert-manager.io_novacron_novacron-dwcp-network-tls.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/ConfigMap_novacron_novacron-dwcp-config.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/DaemonSet.apps_novacron_novacron-dwcp-network.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/ServiceAccount_novacron_novacron-dwcp-network.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/ServiceAccount_novacron_novacron-dwcp-store.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/Service_novacron_novacron-dwcp-gateway.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/Service_novacron_novacron-dwcp-network.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/Service_novacron_novacron-dwcp-store.yaml",
  importstr "../../../../generated/staging/us-east-1/dwcp/dwcp/StatefulSet.apps_novacron_novacron-dwcp-store.yaml",
];
std.substr(std.sha256(std.join("", std.map(std.sha256, files))), 0, 32)
