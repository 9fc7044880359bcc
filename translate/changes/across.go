package changes

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Version is the payload of an object's record in one member cluster.
type Version struct {
	Cluster string
	Payload []byte
}

// Across returns the differences between an object in two member clusters, one per line. Names that begin with the name
// of the cluster, such as those of Envoy clusters, are compared without it.
func Across(kind record.Kind, a, b Version) ([]string, error) {
	all, err := CompareAcross(kind, a, b)
	return Lines(all), err
}

// CompareAcross is like Across, with the facts in each line.
func CompareAcross(kind record.Kind, a, b Version) ([]Difference, error) {
	treeA, err := a.portable(kind)
	if err != nil {
		return nil, err
	}
	treeB, err := b.portable(kind)
	if err != nil {
		return nil, err
	}
	all := differences("", treeA, treeB)
	if kind == record.KindRoute && len(all) > 0 {
		if causes := routesAcross(a, b, treeA, treeB); causes != nil {
			return causes, nil
		}
	}
	return all, nil
}

// routesAcross describes two routes by their specs, policies and problems, and not by what Envoy gets. It returns nil
// if a spec is unknown, or if all of these are the same.
func routesAcross(a, b Version, treeA, treeB any) []Difference {
	specA, specB := a.spec(), b.spec()
	if specA == nil || specB == nil {
		return nil
	}
	out := differences("", specA, specB)
	fieldsA, _ := treeA.(map[string]any)
	fieldsB, _ := treeB.(map[string]any)
	for _, name := range []string{"policies", "policySettings", "Problems"} {
		out = append(out, differences(lowerFirst(name), fieldsA[name], fieldsB[name])...)
	}
	return out
}

// spec returns the spec of a route as a tree, or nil.
func (v Version) spec() (out any) {
	var r record.Route
	if record.Unmarshal(v.Payload, &r) != nil || json.Unmarshal(r.Spec, &out) != nil {
		return nil
	}
	return out
}

// Fingerprint is the same for versions without differences.
func (v Version) Fingerprint(kind record.Kind) (string, error) {
	t, err := v.portable(kind)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(t)
	if err != nil {
		return "", fmt.Errorf("describing a record: %w", err)
	}
	return record.Hash(text), nil
}

func (v Version) portable(kind record.Kind) (any, error) {
	t, err := tree(kind, v.Payload)
	if fields, ok := t.(map[string]any); ok && kind == record.KindGateway {
		delete(fields, "Labels") // Deployment tools label the Gateway of each cluster differently.
	}
	return withoutCluster(t, v.Cluster), err
}

// withoutCluster removes the name of a cluster from a tree, and empty values, which do not count as differences.
func withoutCluster(v any, cluster string) any {
	switch v := v.(type) {
	case string:
		return withoutEmpty(strings.TrimPrefix(v, cluster+"/"))
	case []any:
		for i := range v {
			v[i] = withoutCluster(v[i], cluster)
		}
	case map[string]any:
		for name, below := range v {
			if below = withoutCluster(below, cluster); below == nil || name == "Cluster" && below == cluster {
				delete(v, name)
			} else {
				v[name] = below
			}
		}
	}
	return withoutEmpty(v)
}
