// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// inferencePages has the sections of the manual that the lab follows.
type inferencePages struct {
	route, export, routeToAll pageExample
	pickerConfig              string
}

// pageExample is a section with a manifest, and with commands that know it as example.yaml.
type pageExample struct {
	manifest string
	commands []readme.Command
}

func readInferencePages(t *testing.T) inferencePages {
	b := bench{T: t}
	manual, err := readme.Pages(deploy + "..")
	b.must(err)
	example := func(page, heading string) pageExample {
		commands, err := readme.Section(deploy+"docs/"+page, heading)
		b.must(err)
		return pageExample{manifestBelow(t, manual, page, heading), commands}
	}
	return inferencePages{
		route:        example("inference.md", "## Route to a pool"),
		export:       example("inference-clusters.md", "## Export a pool"),
		routeToAll:   example("inference-clusters.md", "## Route to all clusters"),
		pickerConfig: manifestBelow(t, manual, "inference-clusters.md", "## Let the picker shed requests"),
	}
}

func manifestBelow(t *testing.T, manual []readme.Page, name, heading string) string {
	for _, page := range manual {
		for _, block := range page.Blocks {
			if filepath.Base(page.File) == name && block.Heading == heading && block.Language == "yaml" {
				return block.Text
			}
		}
	}
	t.Fatalf("%s has no manifest below %q", name, heading)
	return ""
}

// examplePrelude gives a shell a cluster, its Gateway and a manifest.
const examplePrelude = `
kubectl() { command kubectl --context %s "$@"; }
curl() { kube run -- curl --max-time 60 "$@"; }
GATEWAY=%s
cat >example.yaml <<'END'
%s
END
`

// follows runs the commands of a section in the pool's cluster. Each must succeed, and print what the page shows.
func (p *modelPool) follows(e pageExample) {
	p.Helper()
	script := readmePrelude + operatorPrelude + fmt.Sprintf(examplePrelude, p.c.Name, p.gateway.Address, e.manifest)
	names := strings.NewReplacer("--context home", "--context "+p.r.Cluster(0).Name, "prod-eu", p.member)
	for _, command := range e.commands {
		script += names.Replace(command.Line) + "\nexits 0\n"
	}
	out, err := p.shell(script)
	if err != nil {
		p.Fatalf("%s: %v: %v\n%s", p.c.Name, e.commands, err, out)
	}
	printed := strings.Split(out, "\x1e")
	for i, command := range e.commands {
		if want := strings.Join(command.Output, "\n"); want != "" && strings.TrimSpace(printed[i]) != want {
			p.Errorf("%s: %s prints %q, want %q", p.c.Name, command.Line, printed[i], want)
		}
	}
}
