// Package convert turns the configuration of another gateway, called an origin, into manifests for Fleetgate. It holds
// the parts that all origins share: the input, the output, and the report, which gives a verdict on each field. Each
// origin is a subpackage.
//
// A conversion never allows a request that was denied before. If an origin cannot convert a setting that may restrict
// access, it calls Notes.Deny.
package convert

import (
	"fmt"

	"k8s.io/apimachinery/pkg/types"
)

// Origin is a gateway whose configuration can be converted.
type Origin struct {
	Name  string
	Kinds []Kind // the kinds that Convert reads
	// Convert adds manifests and findings to out. It adds nothing if the input has no objects of this origin. An error
	// means that the options do not fit the input.
	Convert func(in *Input, o Options, out *Result) error
}

// Kind is a kind of object that an origin reads.
type Kind struct {
	Group, Version, Name, Resource string
	Optional                       bool // the conversion continues if the user may not list this kind
}

// KindsOf returns the kinds that a conversion from the given origins reads.
func KindsOf(origins []Origin) (kinds []Kind) {
	for _, o := range origins {
		kinds = append(kinds, o.Kinds...)
	}
	return append(kinds, supportingKinds...)
}

// Options are the user's choices.
type Options struct {
	GatewayClass   string               // name of Fleetgate's GatewayClass
	Gateway        types.NamespacedName // the Gateway to create for Ingresses
	IngressClasses []string             // the classes to convert; if empty, ingress-nginx's classes
	ConfigMap      types.NamespacedName // ingress-nginx's ConfigMap; if zero, it is searched for in the input
	// DefaultCertificate is the NAMESPACE/NAME of the Secret for hosts without a certificate. If it is empty, the
	// default certificate of ingress-nginx is used.
	DefaultCertificate string
	Progress           Progress
}

// Progress is a callback that is told how many of a conversion stage's steps are done. It may be nil.
type Progress func(stage string, done, total int)

// Step reports progress.
func (p Progress) Step(stage string, done, total int) {
	if p != nil {
		p(stage, done, total)
	}
}

// Run converts the input. The same objects give the same result, in whatever order they were read.
func Run(in *Input, o Options, origins ...Origin) (*Result, error) {
	out := &Result{}
	for _, file := range in.helmTemplateFiles {
		out.NotesForSubject(file).NotConverted("", "it is a template of a chart. Convert the output of helm template")
	}
	for _, file := range in.encryptedFiles {
		out.NotesForSubject(file).NotConverted("", "git-crypt has locked it. Unlock it, unless it has only Secrets")
	}
	if releases := in.All("helm.toolkit.fluxcd.io", "HelmRelease"); len(releases) > 0 {
		out.NotesForSubject("HelmReleases").NotConverted("", fmt.Sprintf("the input has %d, and what their "+
			"charts create is unknown. Convert the cluster with --context", len(releases)))
	}
	for _, origin := range origins {
		if err := origin.Convert(in, o, out); err != nil {
			return nil, fmt.Errorf("converting from %s: %w", origin.Name, err)
		}
	}
	return out, out.renderAndValidate(in, o)
}
