//go:build tools

package tools

import (
	_ "github.com/external-secrets/external-secrets"
	_ "sigs.k8s.io/metrics-server/cmd/metrics-server"
)
