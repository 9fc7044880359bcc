package surface

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"
)

// schema is the part of a JSON schema that lists the allowed fields and values.
type schema struct {
	Properties map[string]schema
	Items      *schema
	Enum       []any
}

// addManifests adds the manifest files, the fields of Fleetgate's own CRDs, and the Helm chart's values.
func (t *Tree) addManifests(dir string) error {
	return fs.WalkDir(os.DirFS(dir), "deploy", func(path string, _ fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "deploy/conformance" || path == "deploy/chart/templates" || filepath.Base(path) == "testdata":
			return fs.SkipDir
		case path == "deploy/chart/values.schema.json":
			var values schema
			err = readYAML(filepath.Join(dir, path), &values)
			t.addSchema("value ", values)
		case strings.HasPrefix(path, "deploy/crds/fleetgate.io_"):
			err = t.addCRD(filepath.Join(dir, path))
		}
		if filepath.Ext(path) == ".yaml" {
			t.add("file %s", path)
		}
		return err
	})
}

func (t *Tree) addCRD(file string) error {
	var crd struct {
		Spec struct {
			Names struct {
				Kind, Plural string
				ShortNames   []string
			}
			Versions []struct {
				Name   string
				Served bool
				Schema struct{ OpenAPIV3Schema schema }
			}
		}
	}
	if err := readYAML(file, &crd); err != nil {
		return err
	}
	names := crd.Spec.Names
	for _, name := range append(names.ShortNames, names.Plural) {
		t.add("crd %s named %s", names.Kind, name)
	}
	for _, v := range crd.Spec.Versions {
		if v.Served {
			t.addSchema(fmt.Sprintf("crd %s %s ", names.Kind, v.Name), v.Schema.OpenAPIV3Schema)
		}
	}
	return nil
}

// addSchema adds every field below path, and every value of an enumeration.
func (t *Tree) addSchema(path string, s schema) {
	for _, value := range s.Enum {
		t.add("%s = %v", path, value)
	}
	if s.Items != nil {
		t.addSchema(path+"[]", *s.Items)
	}
	for name, field := range s.Properties {
		t.add("%s.%s", path, name)
		t.addSchema(path+"."+name, field)
	}
}

func readYAML(file string, into any) error {
	b, err := os.ReadFile(file)
	if err == nil {
		err = yaml.Unmarshal(b, into)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", file, err)
	}
	return nil
}
