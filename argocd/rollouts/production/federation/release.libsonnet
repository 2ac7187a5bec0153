// Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/rollouts/production/federation/release.libsonnet
// Evaluates to the ID of the layer's release, which is a hash of its manifests.
local files = [
  importstr "../../../../generated/production/ap-southeast-1/federation/api/OverridePolicy.policy.karmada.io_novacron_novacron-api-ap-southeast-1.yaml",
  importstr "../../../../generated/production/eu-west-1/federation/api/Deployment.apps_novacron_novacron-api.yaml",
  importstr "../../../../generated/production/eu-west-1/federation/api/FederatedHPA.autoscaling.karmada.io_novacron_novacron-api-hpa.yaml",
  importstr "../../../../generated/production/eu-west-1/federation/api/Namespace_novacron.yaml",
  importstr "../../../../generated/production/eu-west-1/federation/api/OverridePolicy.policy.karmada.io_novacron_novacron-api-0-initial-ap-southeast-1.yaml",
  importstr "../../../../generated/production/eu-west-1/federation/api/OverridePolicy.policy.karmada.io_novacron_novacron-api-eu-west-1.yaml",
  importstr "../../../../generated/production/eu-west-1/federation/api/PropagationPolicy.policy.karmada.io_novacron_novacron-api.yaml",
];
std.substr(std.sha256(std.join("", std.map(std.sha256, files))), 0, 32)
