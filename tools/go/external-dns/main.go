// Command external-dns runs external-dns's own flag parser, sources, planner and TXT registry.
//
// The upstream main and controller packages link the SDKs of all DNS providers, which take many minutes to
// compile. This program replaces those two packages. It has two modes:
//
//   - With --webhook-server, it serves the in-memory provider at --webhook-provider-url, so that several
//     clusters can share one zone.
//   - Otherwise, it synchronizes one cluster with that zone and exits. It ignores --provider.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"sigs.k8s.io/external-dns/endpoint"
	"sigs.k8s.io/external-dns/pkg/apis/externaldns"
	"sigs.k8s.io/external-dns/pkg/apis/externaldns/validation"
	"sigs.k8s.io/external-dns/plan"
	"sigs.k8s.io/external-dns/provider/inmemory"
	"sigs.k8s.io/external-dns/provider/webhook"
	"sigs.k8s.io/external-dns/provider/webhook/api"
	"sigs.k8s.io/external-dns/registry/txt"
	"sigs.k8s.io/external-dns/source"
	"sigs.k8s.io/external-dns/source/annotations"
	"sigs.k8s.io/external-dns/source/wrappers"
)

func main() {
	config := externaldns.NewConfig()
	check(config.ParseFlags(os.Args[1:]))
	check(validation.ValidateConfig(config))
	annotations.SetAnnotationPrefix(config.AnnotationPrefix)
	if config.WebhookServer {
		serveZone(config)
	} else {
		synchronize(context.Background(), config)
	}
}

func serveZone(config *externaldns.Config) {
	zone := inmemory.NewInMemoryProvider(inmemory.InMemoryInitZones(config.InMemoryZones), inmemory.InMemoryWithLogging())
	address := strings.TrimPrefix(config.WebhookProviderURL, "http://")
	api.StartHTTPApi(zone, nil, config.WebhookProviderReadTimeout, config.WebhookProviderWriteTimeout, address)
}

func synchronize(ctx context.Context, config *externaldns.Config) {
	if config.Registry != "txt" {
		check(fmt.Errorf("unsupported registry %q: expected txt", config.Registry))
	}
	sources := must(wrappers.Build(ctx, must(source.NewSourceConfig(config))))
	registry := must(txt.New(config, must(webhook.New(ctx, config, nil))))
	proposal := plan.Plan{
		Policies:       []plan.Policy{plan.Policies[config.Policy]},
		Current:        must(registry.Records(ctx)),
		Desired:        must(registry.AdjustEndpoints(must(sources.Endpoints(ctx)))),
		DomainFilter:   endpoint.MatchAllDomainFilters{endpoint.NewDomainFilter(config.DomainFilter)},
		ManagedRecords: config.ManagedDNSRecordTypes,
		ExcludeRecords: config.ExcludeDNSRecordTypes,
		OwnerID:        registry.OwnerID(),
		OldOwnerID:     config.TXTOwnerOld,
	}
	if changes := proposal.Calculate().Changes; changes.HasChanges() {
		check(registry.ApplyChanges(ctx, changes))
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
