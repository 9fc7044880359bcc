package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/internal/convert/envoygateway"
	"github.com/fleetgate/fleetgate/cmd/internal/convert/nginx"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
)

// convertibleImplementations lists the gateway implementations whose configuration `fleetgate convert` reads.
var convertibleImplementations = []convert.Origin{nginx.Origin, envoygateway.Origin}

// convertFlags are the flags of `fleetgate convert`.
type convertFlags struct {
	convert.Options
	files                                       []string
	namespace, from, report, gateway, configMap string
}

// conversionReport is the report of `fleetgate convert` in JSON.
type conversionReport struct {
	APIVersion string            `json:"apiVersion"`
	Kind       string            `json:"kind"`
	Findings   []convert.Finding `json:"findings"`
}

// newConvertCommand returns `fleetgate convert`, which works without a Fleetgate installation.
func newConvertCommand(a *replicaClient) *cobra.Command {
	var f convertFlags
	cmd := &cobra.Command{
		Use:   "convert [-f FILE|DIR|-]",
		Short: "Convert the configuration of another gateway to manifests for Fleetgate",
		Long: "Convert the configuration of another gateway to manifests for Fleetgate. It reads files, or the\n" +
			"cluster of --context, or else stdin. It changes no cluster, and prints no Secret. The manifests go to\n" +
			"stdout. Stderr gets an overview of what denies, is lost or differs, and --report has a verdict on each\n" +
			"annotation or field. If something that may restrict access cannot be converted, its paths answer 403\n" +
			"until you edit their AccessPolicy. The manifests are checked as fleetgate translate does.\n\n" +
			"Exit code 2 means that something was not converted.",
		Example: "  fleetgate convert --context prod --report report.txt > fleetgate.yaml\n" +
			"  helm template shop ./chart | fleetgate convert -n shop --gateway infra/edge",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), a) },
	}
	fs := cmd.Flags()
	fs.StringArrayVarP(&f.files, "filename", "f", nil, "file, directory, or - for stdin; may be repeated")
	fs.StringVarP(&f.namespace, "namespace", "n", "",
		`namespace of objects in files that name none (default "default")`)
	fs.StringVar(&f.from, "from", "", "convert only from this origin: "+originNames()+" (default: all)")
	fs.StringVar(&f.report, "report", "", "write all findings to this file, as JSON if its name ends with .json")
	fs.StringVar(&f.GatewayClass, "gateway-class", "fleetgate", "GatewayClass of the Gateways in the output")
	fs.StringVar(&f.gateway, "gateway", "default/ingress", "NAMESPACE/NAME of the Gateway to create for Ingresses")
	fs.StringArrayVar(&f.IngressClasses, "ingress-class", nil,
		"convert only Ingresses of this class; may be repeated (default: the classes of ingress-nginx, and Ingresses "+
			"without a class)")
	fs.StringVar(&f.configMap, "configmap", "",
		"NAMESPACE/NAME of ingress-nginx's ConfigMap (default: found in the input)")
	fs.StringVar(&f.DefaultCertificate, "default-certificate", "",
		"NAMESPACE/NAME of the Secret for hosts without a certificate (default: that in the flags of ingress-nginx)")
	return cmd
}

func originNames() string {
	var names []string
	for _, o := range convertibleImplementations {
		names = append(names, o.Name)
	}
	return strings.Join(names, ", ")
}

func (f *convertFlags) run(ctx context.Context, a *replicaClient) error {
	chosen, err := f.parse()
	if err != nil {
		return usageError{err}
	}
	defer debug.SetGCPercent(debug.SetGCPercent(300)) // Nearly all of a conversion's allocations are short-lived.
	f.Progress = newConversionProgressPrinter(a.terminal)
	in, err := f.readInput(ctx, a, convert.KindsOf(chosen))
	if err != nil {
		return err
	}
	result, err := convert.Run(in, f.Options, chosen...)
	if err != nil {
		return err
	}
	if len(result.Findings)+len(result.Manifests) == 0 {
		return errors.New("the input has nothing to convert from " + originNames())
	}
	if err := f.writeReport(result); err != nil {
		return err
	}
	if _, err := escape.Exact(a.out).Write(result.Manifests); err != nil {
		return err
	}
	_ = result.WriteOverview(a.err, convert.ScreenRows-1)
	_, _ = fmt.Fprintln(a.err, result.Summary())
	if !result.Complete() {
		return errors.Join(errSilent, errFindings)
	}
	return nil
}

// parse parses the flag values, and returns the gateway implementations to convert from.
func (f *convertFlags) parse() (chosen []convert.Origin, err error) {
	if f.Gateway, err = parseNamespacedNameFlag("--gateway", f.gateway); err != nil {
		return nil, err
	}
	if f.configMap != "" {
		if f.ConfigMap, err = parseNamespacedNameFlag("--configmap", f.configMap); err != nil {
			return nil, err
		}
	}
	if f.DefaultCertificate != "" {
		if _, err = parseNamespacedNameFlag("--default-certificate", f.DefaultCertificate); err != nil {
			return nil, err
		}
	}
	chosen = slices.DeleteFunc(slices.Clone(convertibleImplementations), func(o convert.Origin) bool {
		return f.from != "" && o.Name != f.from
	})
	if len(chosen) == 0 {
		return nil, fmt.Errorf("--from %s: want one of %s", f.from, originNames())
	}
	return chosen, nil
}

func parseNamespacedNameFlag(flag, value string) (types.NamespacedName, error) {
	namespace, name, _ := strings.Cut(value, "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return types.NamespacedName{}, fmt.Errorf("%s %s: want NAMESPACE/NAME", flag, value)
	}
	return types.NamespacedName{Namespace: namespace, Name: name}, nil
}

func (f *convertFlags) readInput(ctx context.Context, a *replicaClient, kinds []convert.Kind) (*convert.Input, error) {
	switch cluster := a.person.Context != "" || a.person.Kubeconfig != ""; {
	case cluster && (len(f.files) > 0 || f.namespace != ""):
		return nil, usageError{errors.New("-f and -n are for files: a cluster is converted as a whole")}
	case cluster:
		return convert.FromCluster(ctx, a.person.List, kinds, f.Progress)
	case len(f.files) == 0:
		if stdin, ok := a.in.(*os.File); ok && term.IsTerminal(int(stdin.Fd())) {
			return nil, usageError{errors.New("name manifests with -f, or a cluster with --context")}
		}
		f.files = []string{"-"}
	}
	files, err := gitops.Read(f.files, a.in)
	if err != nil {
		return nil, err
	}
	return convert.FromFiles(files, f.namespace, kinds)
}

func (f *convertFlags) writeReport(result *convert.Result) (err error) {
	var text bytes.Buffer
	switch {
	case f.report == "":
		return nil
	case filepath.Ext(f.report) == ".json":
		err = printList(&text, "json", conversionReport{api.Version, "ConversionReport", result.Findings}, nil, "")
	default:
		err = result.WriteOverview(&text, math.MaxInt)
		text.WriteString("\nAll findings\n")
		err = errors.Join(err, result.WriteReport(&text))
	}
	if err != nil {
		return err
	}
	if info, err := os.Lstat(f.report); err == nil && !info.Mode().IsRegular() { // such as /dev/null, or a pipe
		to, err := os.OpenFile(f.report, os.O_WRONLY|os.O_TRUNC, 0)
		if err != nil {
			return err
		}
		_, err = text.WriteTo(to)
		return errors.Join(err, to.Close())
	}
	return atomicfile.Write(f.report, text.Bytes(), 0o644)
}

// newConversionProgressPrinter returns a function that prints a progress line every two seconds, so a short conversion
// prints none. It returns nil if stderr is not a terminal, so that a redirected stderr holds only the overview of the
// findings.
func newConversionProgressPrinter(t terminal) convert.Progress {
	if file, ok := escape.Exact(t.err).(*os.File); ok && !term.IsTerminal(int(file.Fd())) {
		return nil
	}
	last := t.now()
	return func(stage string, done, total int) {
		if now := t.now(); now.Sub(last) >= 2*time.Second {
			last = now
			_, _ = fmt.Fprintf(t.err, "%s: %d of %d\n", stage, done, total)
		}
	}
}
