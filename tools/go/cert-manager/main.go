// Command cert-manager runs cert-manager's controllers or its webhook for `make e2e-platform`.
//
// Usage: cert-manager controller|webhook [flags]
//
// The controllers and the webhook are those of cert-manager's library module. Only the CA and self-signed issuers
// are linked in, and there is no CA injector and no leader election.
package main

import (
	"context"
	"net"
	"os"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cert-manager/cert-manager/internal/webhook"
	"github.com/cert-manager/cert-manager/pkg/controller"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/ca"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/selfsigned"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/revisionmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	_ "github.com/cert-manager/cert-manager/pkg/controller/clusterissuers"
	_ "github.com/cert-manager/cert-manager/pkg/controller/issuers"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/ca"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/selfsigned"
	"github.com/cert-manager/cert-manager/pkg/webhook/options"
)

func main() {
	ctrl.SetLogger(klog.Background())
	ctx := klog.NewContext(ctrl.SetupSignalHandler(), klog.Background())
	if len(os.Args) < 2 {
		klog.Exit("usage: cert-manager controller|webhook [flags]")
	}
	flags := pflag.NewFlagSet(os.Args[1], pflag.ExitOnError)
	// The Helm chart also passes flags for the parts that are not linked in.
	flags.ParseErrorsAllowlist.UnknownFlags = true
	if os.Args[1] == "webhook" {
		runWebhook(ctx, flags)
	} else {
		runControllers(ctx, flags)
	}
}

func runWebhook(ctx context.Context, flags *pflag.FlagSet) {
	config, err := options.NewWebhookConfiguration()
	check(err)
	options.AddConfigFlags(flags, config)
	check(flags.Parse(os.Args[2:]))
	server, err := webhook.NewCertManagerWebhookServer(klog.Background(), *config)
	check(err)
	check(server.Run(ctx))
}

func runControllers(ctx context.Context, flags *pflag.FlagSet) {
	settings := controller.ContextOptions{KubernetesAPIQPS: 20, KubernetesAPIBurst: 50}
	settings.CertificateRequestMinimumBackoffDuration = time.Hour
	settings.CertificateRequestMaximumBackoffDuration = 32 * time.Hour
	// cert-manager's default.
	settings.CopiedAnnotationPrefixes = []string{"*", "-kubectl.kubernetes.io/", "-fluxcd.io/", "-argocd.argoproj.io/"}
	flags.StringVar(&settings.ClusterResourceNamespace, "cluster-resource-namespace", "cert-manager",
		"the namespace with the Secrets of ClusterIssuers")
	check(flags.Parse(os.Args[2:]))
	factory, err := controller.NewContextFactory(ctx, settings)
	check(err)
	shared, err := factory.Build()
	check(err)
	for _, create := range controller.Known() {
		instance, err := create(factory)
		check(err)
		go func() { check(instance.Run(2, ctx)) }()
	}
	serveMetrics(shared)
	shared.SharedInformerFactory.Start(ctx.Done())
	shared.KubeSharedInformerFactory.Start(ctx.Done())
	<-ctx.Done()
}

// serveMetrics exports the Certificates' metrics on the port that the Helm chart names http-metrics.
func serveMetrics(shared *controller.Context) {
	shared.Metrics.SetupCertificateCollector(shared.SharedInformerFactory.Certmanager().V1().Certificates().Lister())
	listener, err := net.Listen("tcp", ":9402")
	check(err)
	server := shared.Metrics.NewServer(listener)
	go func() { check(server.Serve(listener)) }()
}

func check(err error) {
	if err != nil {
		klog.Fatal(err)
	}
}
