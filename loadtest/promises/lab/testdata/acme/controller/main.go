// SPDX-License-Identifier: Apache-2.0

// Command controller runs the controllers of cert-manager in the pod of cert-manager's own chart.
//
// cert-manager publishes its controllers, its chart and the reader of its configuration as a Go module, but not its
// main packages. This one takes the chart's flags and starts the controllers that an ACME issuer and a Gateway need. It
// elects no leader and serves no metrics.
//
// This is a separate module, so that the main module does not depend on cert-manager. It is below testdata because the
// linter would otherwise download and compile cert-manager in every `make test`.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"

	"github.com/cert-manager/cert-manager/pkg/controller"
	"github.com/cert-manager/cert-manager/pkg/controller/configfile"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/acme"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/klog/v2"
)

// controllers are the names under which the packages that configfile imports register themselves.
var controllers = []string{
	"clusterissuers", "orders", "challenges", "certificaterequests-issuer-acme", "certificaterequests-approver",
	"certificates-trigger", "certificates-issuing", "certificates-key-manager", "certificates-request-manager",
	"certificates-readiness", "certificates-revision-manager",
}

func main() {
	var o controller.ContextOptions
	klog.InitFlags(nil)
	file := flag.String("config", "", "the ControllerConfiguration")
	flag.StringVar(&o.ClusterResourceNamespace, "cluster-resource-namespace", "", "where a ClusterIssuer has Secrets")
	flag.StringVar(&o.HTTP01SolverImage, "acme-http01-solver-image", "", "the image that answers challenges")
	flag.IntVar(&o.MaxConcurrentChallenges, "max-concurrent-challenges", 1, "how many challenges run at once")
	flag.String("leader-election-namespace", "", "ignored")
	flag.Parse()
	if err := configure(&o, *file); err != nil {
		log.Fatal(err)
	}
	log.Fatal(run(context.Background(), o))
}

// configure completes o from the file, which cert-manager decodes and fills with its defaults.
func configure(o *controller.ContextOptions, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("read --config: %w", err)
	}
	decoded := configfile.New()
	if err := decoded.DecodeAndConfigure(text); err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	c, solver := decoded.Config, decoded.Config.ACMEHTTP01Config
	o.EnableGatewayAPI = c.GatewayAPIConfig.Enabled
	o.CopiedAnnotationPrefixes = c.CopiedAnnotationPrefixes
	o.CertificateRequestMinimumBackoffDuration = c.CertificateRequestMinimumBackoffDuration
	o.CertificateRequestMaximumBackoffDuration = c.CertificateRequestMaximumBackoffDuration
	o.DefaultIssuerKind = c.IngressShimConfig.DefaultIssuerKind
	o.DefaultIssuerGroup = c.IngressShimConfig.DefaultIssuerGroup
	o.DNS01CheckRetryPeriod = c.ACMEDNS01Config.CheckRetryPeriod // it paces the checks of HTTP-01 too
	o.HTTP01SolverNameservers = solver.SolverNameservers
	o.ACMEHTTP01SolverRunAsNonRoot = solver.SolverRunAsNonRoot
	o.HTTP01SolverResourceRequestCPU = resource.MustParse(solver.SolverResourceRequestCPU)
	o.HTTP01SolverResourceRequestMemory = resource.MustParse(solver.SolverResourceRequestMemory)
	o.HTTP01SolverResourceLimitsCPU = resource.MustParse(solver.SolverResourceLimitsCPU)
	o.HTTP01SolverResourceLimitsMemory = resource.MustParse(solver.SolverResourceLimitsMemory)
	return nil
}

func run(ctx context.Context, o controller.ContextOptions) error {
	factory, err := controller.NewContextFactory(ctx, o)
	if err != nil {
		return err
	}
	shared, err := factory.Build()
	if err != nil {
		return err
	}
	names := controllers
	if o.EnableGatewayAPI {
		names = append(names, "gateway-shim")
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range names {
		construct, ok := controller.Known()[name]
		if !ok {
			return fmt.Errorf("cert-manager has no controller %s", name)
		}
		c, err := construct(factory)
		if err != nil {
			return fmt.Errorf("start %s: %w", name, err)
		}
		group.Go(func() error { return c.Run(2, ctx) })
	}
	shared.SharedInformerFactory.Start(ctx.Done())
	shared.KubeSharedInformerFactory.Start(ctx.Done())
	shared.HTTP01ResourceMetadataInformersFactory.Start(ctx.Done())
	if o.EnableGatewayAPI {
		shared.GWShared.Start(ctx.Done())
	}
	alive := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	go func() { log.Fatal(http.ListenAndServe(":9403", alive)) }() // the chart's liveness probe
	return group.Wait()
}
