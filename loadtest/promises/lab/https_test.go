// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// TestMeasureHTTPSGuide follows https.md on an empty cluster, with cert-manager, Pebble and an OpenID provider. Its
// steps build on each other, so it ends with the first that fails.
func TestMeasureHTTPSGuide(t *testing.T) {
	published := publishedChart(t)
	if !measuring {
		guideExamples(t, nil)
		t.Skip("builds cert-manager and Pebble: make measure runs it")
	}
	o := startOutside(startClusters(t, 1, func(o *rig.Options) error { return addACMEImages(t.Context(), o) }))
	values := slices.Concat(helmInstall.replace, []string{"deploy/examples/https", guideExamples(t, o.authority),
		published, o.chart(), "app.example.com", appHost, "--context home", "--context " + o.c.Name})
	for _, step := range []struct {
		name string
		do   func(guide)
	}{
		{"Fleetgate and cert-manager are installed", guide.installs},
		{"the Gateway gets an address without its certificate", guide.createsGateway},
		{"the certificate comes with the DNS record", guide.getsCertificate},
		{"the application is reached only by HTTPS", guide.addsApplication},
		{"only the invited user enters", guide.admitsOneUser},
		{"a renewal passes the redirect and the login, and fails no request", guide.renews},
		{"a policy of the whole Gateway holds up a renewal until http is public", guide.exemptsChallenges},
	} {
		if !t.Run(step.name, func(t *testing.T) { g := guide{o, values}; g.T = t; step.do(g) }) {
			objects, _ := o.try("get", "pods,gateways,httproutes,certificates,challenges,events", "-A", "-o", "wide")
			log, _ := o.try("-n", "cert-manager", "logs", "deployment/cert-manager", "--tail=40")
			t.Fatal(objects, "\n", log)
		}
	}
}

// publishedChart returns the chart that https.md installs, whose version must be the one that the test builds.
func publishedChart(t *testing.T) string {
	module, err := os.ReadFile(deploy + "../" + acmeModule + "/go.mod")
	version := regexp.MustCompile(`cert-manager/cert-manager (v\S+)`).FindSubmatch(module)
	if version == nil {
		t.Fatalf("%s/go.mod has no version of cert-manager: %v", acmeModule, err)
	}
	chart := "oci://quay.io/jetstack/charts/cert-manager --version " + string(version[1])
	if page, err := os.ReadFile(deploy + "docs/https.md"); !strings.Contains(string(page), chart) {
		t.Fatalf("https.md does not install %s, the version in %s/go.mod: %v", chart, acmeModule, err)
	}
	return chart
}

// guide is the reader of https.md.
type guide struct {
	outside
	values []string // pairs of an example of the page, and what stands for it
}

func (g guide) follows(heading string, shows map[string]string) {
	g.Helper()
	g.followsSection(section{page: "https.md", heading: heading, replace: g.values, shows: shows})
}

func (g guide) installs() {
	g.follows("## Install Fleetgate", nil)
	g.follows("## Install cert-manager", nil)
}

func (g guide) createsGateway() {
	g.follows("## Create the Gateway", map[string]string{"get gateway": "ADDRESS"})
	g.challengeFails("no such host")
	g.enters(2, "fleetgate --context "+g.c.Name+" status", "Secret default/app-tls does not exist")
}

// challengeFails waits until cert-manager's own request for the challenge has failed in a certain way.
func (g guide) challengeFails(how string) {
	g.Helper()
	g.until("the challenge fails with "+how, func() bool {
		return strings.Contains(g.kubectl("describe", "challenges"), how)
	})
}

func (g guide) getsCertificate() {
	g.publishes(g.address("web"))
	g.follows("## Get the certificate", nil)
	g.wasValidated(1)
}

// wasValidated checks how many challenges Pebble has accepted. The only address that it has is that of the Gateway.
func (g guide) wasValidated(want int) {
	g.Helper()
	log := g.kubectl("-n", "outside", "logs", "pebble")
	if strings.Count(log, "set VALID by completed challenge") != want ||
		strings.Count(log, "Attempting to validate w/ HTTP: http://"+appHost+":80/") < want {
		g.Errorf("Pebble has not validated %d challenges by HTTP:\n%s", want, log)
	}
}

// settles waits until the route of the challenge is gone, and the status is clean.
func (g guide) settles() {
	g.Helper()
	g.until("the route of the challenge is deleted", func() bool {
		return !strings.Contains(g.kubectl("get", "httproutes", "-o", "name"), "solver")
	})
	g.allWell(3)
}

func (g guide) addsApplication() {
	g.follows("## Add the application and its login", nil)
	g.settles()
	root := filepath.Join(g.TempDir(), "root.crt")
	g.check(os.WriteFile(root, g.root, 0o600))
	g.values = slices.Concat(g.values, []string{"curl ", fmt.Sprintf(
		"kube run -- curl --noproxy '*' --cacert %s --resolve %[2]s:80:%[3]s --resolve %[2]s:443:%[3]s ", root, appHost,
		g.addresses[appHost])})
	g.follows("## Check it", map[string]string{"http://": "location: https://" + appHost + "/", "https://": " 401",
		" status": "replicas live"})
}

// logsIn opens the application by HTTP, and fills in the form at which it arrives. It returns the page after that.
func (g guide) logsIn(browser *http.Client, user string) (*http.Response, string) {
	g.Helper()
	request, err := http.NewRequestWithContext(g.Context(), http.MethodGet, "http://"+appHost+"/", nil)
	g.check(err)
	request.Header.Set("Accept", "text/html")
	form, body, err := pageOf(browser.Do(request))
	g.check(err)
	at := form.Request.URL
	if at.Host != providerHost || form.StatusCode != http.StatusOK {
		g.Fatalf("a browser without a session arrives at %s, with %s: %.300s", at, form.Status, body)
	}
	r, body, err := pageOf(browser.PostForm(at.String(), url.Values{"id": {at.Query().Get("authRequestID")},
		"username": {user}, "password": {"verysecure"}}))
	g.check(err)
	return r, body
}

func (g guide) admitsOneUser() {
	if r, body := g.logsIn(g.browser(), invitedUser); !isWelcome(r, body, nil) {
		g.Errorf("the invited user gets %s from %s: %.300s", r.Status, r.Request.URL, body)
	}
	r, body := g.logsIn(g.browser(), otherUser)
	if r.StatusCode != http.StatusForbidden || r.Request.URL.Host != appHost {
		g.Errorf("another user gets %s from %s: %.300s", r.Status, r.Request.URL, body)
	}
}

// asksForRenewal sets the condition with which cert-manager begins a renewal, whether it is due or `cmctl renew` asks.
func (g guide) asksForRenewal() {
	g.kubectl("patch", "certificate", "app-tls", "--subresource=status", "--type=json", "-p",
		`[{"op": "add", "path": "/status/conditions/-", "value": {"type": "Issuing", "status": "True"}}]`)
}

// serial opens the application by HTTP, and returns the serial number of the certificate after the redirect.
func serial(browser *http.Client) (string, error) {
	r, body, err := pageOf(browser.Get("http://" + appHost + "/"))
	if err != nil {
		return "", err
	}
	if !isWelcome(r, body, nil) || r.TLS == nil {
		return "", fmt.Errorf("a user with a session gets %s from %s: %.300s", r.Status, r.Request.URL, body)
	}
	return r.TLS.PeerCertificates[0].SerialNumber.String(), nil
}

// renews: a connection that stays open keeps the old certificate, which shows that it was not closed.
func (g guide) renews() {
	kept := g.browser()
	g.logsIn(kept, invitedUser)
	old, err := serial(kept)
	g.check(err)
	ctx, stop := context.WithCancel(g.Context())
	defer stop()
	var asking errgroup.Group
	asking.Go(func() error {
		for pace := time.Tick(50 * time.Millisecond); ; <-pace {
			last := ctx.Err() != nil
			if got, err := serial(kept); err != nil {
				return err
			} else if got != old {
				return fmt.Errorf("the connection with the certificate %s was closed", old)
			} else if last {
				return nil
			}
		}
	})
	g.asksForRenewal()
	g.until("a new connection gets a new certificate", func() bool {
		fresh := g.browser()
		defer fresh.CloseIdleConnections()
		fresh.Jar = kept.Jar
		got, err := serial(fresh)
		g.check(err)
		return got != old
	})
	g.wait("certificate/app-tls", "jsonpath={.status.revision}=2")
	g.settles()
	stop()
	g.check(asking.Wait())
	g.wasValidated(2)
}

func (g guide) exemptsChallenges() {
	const policy = `{"apiVersion": "fleetgate.io/v1alpha1", "kind": "AccessPolicy", "metadata": {"name": %q},
		"spec": {%s, "targetRefs": [{"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "web"%s}]}}`
	g.applies(fmt.Sprintf(policy, "office", `"rules": [{"action": "Allow", "match": {"methods": ["PUT"]}}]`, ""))
	g.enters(0, "fleetgate --context "+g.c.Name+" wait accesspolicy/office")
	g.asksForRenewal()
	g.challengeFails("wrong status code '403'")
	g.applies(fmt.Sprintf(policy, "acme", `"public": true`, `, "sectionName": "http"`))
	g.wait("certificate/app-tls", "jsonpath={.status.revision}=3")
	g.wasValidated(3)
	g.settles()
}
