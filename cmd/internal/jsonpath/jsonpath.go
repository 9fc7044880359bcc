// SPDX-License-Identifier: Apache-2.0

// Package jsonpath prints parts of a value with the JSONPath templates of kubectl.
package jsonpath

import (
	"bytes"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/util/jsonpath"
)

// Check returns an error if a template cannot be parsed.
func Check(template string) error { return jsonpath.New("output").Parse(template) }

// Print applies a template to the JSON of a value. As in kubectl, a field that is missing prints nothing.
func Print(w io.Writer, template string, value any) error {
	path := jsonpath.New("output").AllowMissingKeys(true)
	if err := path.Parse(template); err != nil {
		return err
	}
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	var tree any
	// unlike encoding/json, this Unmarshal does not turn integers into floats
	if err := json.Unmarshal(text, &tree); err != nil {
		return err
	}
	var out bytes.Buffer
	if err := path.Execute(&out, tree); err != nil {
		return fmt.Errorf("applying the template: %w", err)
	}
	_, err = out.WriteTo(w)
	return err
}
