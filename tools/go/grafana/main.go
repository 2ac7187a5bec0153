// Command dashboards validates dashboard files against Grafana's own schema. It rejects missing, unknown and
// wrongly typed fields, including those in panels and queries.
package main

import (
	"fmt"
	"os"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: dashboards FILE...")
		os.Exit(2)
	}
	// Without the plugins, panels and queries are accepted without validation.
	plugins.RegisterDefaultPlugins()
	wrong := false
	for _, path := range os.Args[1:] {
		if problem := check(path); problem != "" {
			fmt.Fprintf(os.Stderr, "%s: %s\n", path, problem)
			wrong = true
		}
	}
	if wrong {
		os.Exit(1)
	}
}

func check(path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	// An empty list of problems is returned as a non-nil error, whose message is empty.
	if err := dashboard.NewDashboard().UnmarshalJSONStrict(content); err != nil {
		return err.Error()
	}
	return ""
}
