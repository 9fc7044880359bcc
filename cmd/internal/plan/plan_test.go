package plan

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/renderer/html"

	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/translate/event"
)

// reportWith has a text in every field that users control.
func reportWith(text string) *Report {
	request, answer := Request{text, text, text, []string{text}, 1}, Answer{Route: text, Text: text}
	c := Result{Cluster: text, Notes: []string{text}}
	c.Changes.Add(Change{"create", text})
	c.Refused.Add(Refusal{text, text, text, text, text, text})
	c.Protection.Add(Loss{text, text, request})
	c.Routes.Add(Contest{text, Wins, text, request})
	c.Requests.Add(Difference{request, 1, answer, answer, []string{text}})
	c.Connections.Add(Closing{text, text, text, text})
	return &Report{Invalid: c.Refused.Items, Notes: c.Notes, Clusters: []Result{c}}
}

// TestUsersTextStaysText renders the Markdown as GitHub does. Outside of code spans, the page must not depend on the
// text.
func TestUsersTextStaysText(t *testing.T) {
	frame := func(r *Report) string {
		var page bytes.Buffer
		renderer := goldmark.New(goldmark.WithExtensions(extension.GFM),
			goldmark.WithRendererOptions(html.WithUnsafe()))
		if err := renderer.Convert([]byte(r.Markdown()), &page); err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(`<code>[^<]*</code>`).ReplaceAllString(page.String(), "CODE")
	}
	plain := reportWith("plain")
	for _, text := range []string{"`", "a`` b `", "```", `a|b\|c\`, "<img src=x>", "@team [a](http://b.example) **c**",
		"a\n\n# b\r- c", "\x1b[2J\u202e", strings.Repeat("`é", 500)} {
		r := reportWith(text)
		if got := frame(r); got != frame(plain) {
			t.Errorf("%q changes the page:\n%s", text, got)
		}
		if got := r.Text(); strings.Count(got, "\n") != strings.Count(plain.Text(), "\n") ||
			strings.ContainsAny(got, "\x1b\r\u202e") {
			t.Errorf("%q controls the terminal:\n%q", text, got)
		}
	}
}

func TestDeletions(t *testing.T) {
	const (
		namespace = "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"
		service   = "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop}\n" +
			"spec: {ports: [{port: 80}]}\n"
	)
	web, shop := event.Ref{Kind: "Service", Namespace: "shop", Name: "web"}, event.Ref{Kind: "Namespace", Name: "shop"}
	for name, c := range map[string]struct {
		base, now string
		want      []event.Ref
	}{
		"a namespace that was only used stays":   {service, "", []event.Ref{web}},
		"a declared namespace goes":              {namespace + service, "", []event.Ref{shop, web}},
		"an invalid object stays":                {service, strings.Replace(service, "80", "eighty", 1), nil},
		"a broken file may hold every object":    {service, "apiVersion: [", nil},
		"a namespace that is still in use stays": {namespace + service, service, nil},
	} {
		load := func(text string) *gitops.Contents { return gitops.Files{"a.yaml": {Data: []byte(text)}}.Load("") }
		if p, _, err := Propose(load(c.now), load(c.base)); err != nil || !slices.Equal(p.Deleted, c.want) {
			t.Errorf("%s: deletes %v, %v", name, p.Deleted, err)
		}
	}
}

func TestAPlanSaysWhatItDoesNotList(t *testing.T) {
	const app = `{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {key: VERSION}}
---
{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: shop}, spec: {secretName: tls}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: VERSION}]}}}}
`
	load := func(version string) *gitops.Contents {
		return gitops.Files{"a.yaml": {Data: []byte(strings.ReplaceAll(app, "VERSION", version))}}.Load("")
	}
	for version, want := range map[string][]string{"old": {"ignored, as if nothing about them changed: Certificate (1)"},
		"new": {"used, but never listed as changed: Secret (1)",
			"ignored, as if nothing about them changed: Certificate (1), Deployment (1)"}} {
		if _, r, err := Propose(load(version), load("old")); err != nil || !slices.Equal(r.Notes, want) {
			t.Errorf("%s: got %+v, %v", version, r, err)
		}
	}
}

func TestSizeLimit(t *testing.T) {
	half := gitops.File{Data: make([]byte, MaxBytes/2+1)}
	if CheckSize(gitops.Files{"a": half}) != nil || CheckSize(gitops.Files{"a": half, "b": half}) == nil {
		t.Error("want an error for more than MaxBytes in total, and only then")
	}
	if CheckSize(gitops.Files{"a": {Data: bytes.Repeat([]byte("---\nkind: Service\n"), MaxObjects+1)}}) == nil {
		t.Error("want an error for more than MaxObjects")
	}
}
