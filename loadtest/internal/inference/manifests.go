// SPDX-License-Identifier: Apache-2.0

// Package inference has the manifests that run simulated model servers and llm-d's endpoint picker in a local cluster.
// They serve the InferencePool llama of the namespace to which they are applied. build.ModelsAndPicker builds their
// programs. Their pods never restart, so that a killed pod stays dead and keeps its log.
package inference

import (
	_ "embed"
	"fmt"
)

var (
	//go:embed model.yaml
	modelManifest string
	//go:embed picker.yaml
	pickerManifest string
)

// ModelServer returns the pod of a model server.
func ModelServer(name string) string { return fmt.Sprintf(modelManifest, name) }

// Picker returns the pod of a picker, with its Service and permissions. config is the text of an EndpointPickerConfig,
// or empty for llm-d's defaults.
func Picker(name, config string) string { return fmt.Sprintf(pickerManifest, name, config) }
