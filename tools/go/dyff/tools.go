//go:build tools

package tools

import (
	_ "github.com/homeport/dyff/cmd/dyff"
)
