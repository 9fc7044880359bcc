package gitops

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// objectCreator is a declaration in the manifests, such as a cert-manager Certificate or a Helm release, that makes a
// tool create Services, Secrets or ConfigMaps.
type objectCreator struct {
	displayName string
	createdRef  member.Ref // the object that will be created; an empty field matches any value
	helmRelease string     // name of a Helm release; the names of its objects often contain it
}

// addCreator records the objects that the controller of a custom resource will create.
func (l *loader) addCreator(s manifest.Skipped) {
	add := func(kind, namespace, name string) {
		l.creators = append(l.creators, objectCreator{displayName: s.Ref.String(), createdRef: member.Ref{Kind: kind,
			Namespace: namespace, Name: cmp.Or(name, s.Ref.Name)}})
	}
	chart := func(namespace string) {
		l.Charts++
		l.addChart(s.Ref.String(), cmp.Or(namespace, s.Ref.Namespace), s.Ref.Name)
	}
	switch s.Ref.Kind + "." + s.Group {
	case "Certificate.cert-manager.io":
		add("Secret", s.Ref.Namespace, stringAt(s.Spec, "secretName"))
	case "ExternalSecret.external-secrets.io":
		add("Secret", s.Ref.Namespace, stringAt(s.Spec, "target", "name"))
	case "ClusterExternalSecret.external-secrets.io":
		add("Secret", "", cmp.Or(stringAt(s.Spec, "externalSecretSpec", "target", "name"),
			stringAt(s.Spec, "externalSecretName")))
	case "SealedSecret.bitnami.com":
		add("Secret", s.Ref.Namespace, "")
	case "Bundle.trust.cert-manager.io":
		add("ConfigMap", "", "")
		add("Secret", "", "")
	case "ServiceImport.multicluster.x-k8s.io":
		add("ServiceImport", s.Ref.Namespace, "")
	case "HelmRelease.helm.toolkit.fluxcd.io", "HelmChart.helm.cattle.io":
		chart(stringAt(s.Spec, "targetNamespace"))
	case "Application.argoproj.io":
		if installsChart(s.Spec) {
			chart(stringAt(s.Spec, "destination", "namespace"))
		}
	}
}

// installsChart reports whether any source of an Argo CD Application is a Helm chart.
func installsChart(spec map[string]any) bool {
	sources, _ := spec["sources"].([]any)
	return slices.ContainsFunc(slices.Concat(sources, []any{spec["source"]}), func(source any) bool {
		fields, _ := source.(map[string]any)
		return fields["chart"] != nil || fields["helm"] != nil
	})
}

func (l *loader) addChart(displayName, namespace, release string) {
	for _, kind := range []string{"Service", "Secret", "ConfigMap", "InferencePool"} {
		l.creators = append(l.creators, objectCreator{displayName, member.Ref{Kind: kind, Namespace: namespace}, release})
	}
}

// addGenerators records the objects that a kustomization generates. The function argument maps the namespace that a
// generator declares to the namespace that its object ends up in.
func (l *loader) addGenerators(file string, k *kustomization, resolveNamespace func(own string) string) {
	for i, g := range slices.Concat(k.ConfigMapGenerator, k.SecretGenerator) {
		ref := member.Ref{Kind: "Secret", Namespace: resolveNamespace(g.Namespace), Name: g.Name}
		if i < len(k.ConfigMapGenerator) {
			ref.Kind = "ConfigMap"
		}
		l.creators = append(l.creators, objectCreator{displayName: file, createdRef: ref})
	}
	for _, chart := range k.HelmCharts {
		l.addChart("the chart "+chart.Name+" of "+file, resolveNamespace(chart.Namespace), chart.Name)
	}
}

// Origin explains how an object that is not in Objects will come to exist, for example "Certificate x creates it". It
// returns "" if nothing in the manifests will create the object.
func (c *Contents) Origin(ref member.Ref) string {
	for _, s := range c.Deferred {
		if s.Ref == ref {
			return s.Why
		}
	}
	if c.mayHaveFluxVariables && strings.Contains(ref.Namespace+ref.Name, "${") {
		return "its name has a variable for Flux"
	}
	guess := ""
	for _, by := range c.creators {
		switch is := by.createdRef; {
		case is.Kind != ref.Kind || !emptyOrEqual(is.Namespace, ref.Namespace) || !emptyOrEqual(is.Name, ref.Name):
		case is.Name != "":
			return by.displayName + " creates it"
		case strings.Contains(ref.Name, by.helmRelease):
			guess = by.displayName + " may create it"
		case guess == "":
			guess = "a chart that is installed in its namespace may create it"
		}
	}
	return guess
}

func emptyOrEqual(pattern, value string) bool { return pattern == "" || pattern == value }
