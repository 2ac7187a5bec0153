//go:build tools

// Package tools pins the monitoring stack that the platform tests run in pods.
//
// Prometheus has the version that the operator deploys by default. The Kubernetes libraries
// have the versions of tools/go/kubernetes, so that both modules share Go's build cache.
package tools

import (
	_ "github.com/prometheus-operator/prometheus-operator/cmd/operator"
	_ "github.com/prometheus-operator/prometheus-operator/cmd/prometheus-config-reloader"
	_ "github.com/prometheus/prometheus/cmd/prometheus"
	_ "k8s.io/kube-state-metrics/v2"
)
