package nginx

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
)

func overviewOf(t *testing.T, text string) []string {
	var out strings.Builder
	if err := converted(t, text, nil).WriteOverview(&out, convert.ScreenRows); err != nil {
		t.Fatal(err)
	}
	rows := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
	for _, row := range rows {
		if len(row) > 120 || len(rows) > convert.ScreenRows {
			t.Fatalf("the overview does not fit on a screen:\n%s", &out)
		}
	}
	return rows
}

func TestOverviewBeginsWithWhatDenies(t *testing.T) {
	var text strings.Builder
	for i := range 300 {
		annotation := map[int]string{0: "limit-connections: 5", 1: "limit-connections: 7", 2: "auth-method: POST"}[i%10]
		text.WriteString(ingressText(fmt.Sprint("team-", i/10), fmt.Sprint("web-", i),
			annotationPrefix+strings.Join(strings.Fields(annotation + " proxy-body-size: 2m")[:2], " "), "",
			fmt.Sprintf("{host: h%d.example, http: {paths: [%s]}}", i, pathText("/", "web"))))
	}
	var heads []string
	for _, row := range overviewOf(t, text.String()) {
		if head, _, _ := strings.Cut(row, ":"); !strings.HasPrefix(row, "       ") {
			heads = append(heads, strings.Join(strings.Fields(head), " "))
		}
	}
	const want = "Denied|30 auth-method|Not converted|60 limit-connections|Check before you apply|1 default|" +
		"Converted with a difference|"
	if got := strings.Join(heads, "|"); !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOverviewCountsWhatDoesNotFit(t *testing.T) {
	random, text := rand.New(rand.NewPCG(1, 0)), ""
	for i := range 60 {
		text += randomIngress(random, fmt.Sprint("web-", i))
	}
	all := strings.Join(overviewOf(t, text), "\n")
	for _, want := range []string{"Denied:", "\nNot converted\n", "\nConverted with a difference\n",
		"default: load balancer", "Causes not shown"} {
		if !strings.Contains(all, want) {
			t.Errorf("%q is missing in\n%s", want, all)
		}
	}
}

// controllerText returns an ingress-nginx with a class of its own, and an Ingress of that class.
func controllerText(class, flags string) string {
	return fmt.Sprintf(`---
{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: edge, name: %s}, spec: {template: {spec: {containers: [
  {args: [/nginx-ingress-controller, --controller-class=k8s.io/%[1]s, %s]}]}}}}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: %[1]s}, spec: {controller: k8s.io/%[1]s}}
`, class, flags) + strings.NewReplacer("nginx", class, "name: web,", "name: "+class+",").Replace(plainIngress(""))
}

func TestTwoControllersAreNamed(t *testing.T) {
	text := controllerText("inside", "--configmap=edge/a") + controllerText("outside", "--configmap=edge/b")
	in, err := convert.FromFiles(gitops.Files{"in.yaml": {Data: []byte(text)}}, "", Origin.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	_, err = convert.Run(in, convert.Options{}, Origin)
	if err == nil || !strings.Contains(err.Error(), "--ingress-class inside or outside") {
		t.Errorf("the error is %v", err)
	}
}

func TestOverviewNamesTheClassesThatAreLeftOut(t *testing.T) {
	for text, want := range map[string]string{
		controllerText("inside", "") + controllerText("outside", ""): "class outside: its Ingresses (1) are left out",
		strings.Replace(plainIngress(""), "nginx", "public", 1):      "pass --ingress-class public",
	} {
		if got := strings.Join(overviewOf(t, text), "\n"); !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
}

func TestOverviewOnlyNamesTheDefaults(t *testing.T) {
	rows := overviewOf(t, plainIngress(""))
	if all := strings.Join(rows, "\n"); len(rows) > 11 || !strings.Contains(all, "HTTPS, certificates") {
		t.Errorf("the overview of a plain Ingress is\n%s", all)
	}
}

func TestOverviewBeginsWithWhatDeniesAllHosts(t *testing.T) {
	text := plainIngress(annotationPrefix+`configuration-snippet: "if ($a) { return 403; }"`) +
		installation{data: `http-snippet: "deny all;", block-cidrs: 192.0.2.0/24`}.String()
	rows := overviewOf(t, text)
	if !strings.HasPrefix(rows[1], "  all hosts: http-snippet: ") {
		t.Errorf("the overview is\n%s", strings.Join(rows, "\n"))
	}
	_, global, _ := strings.Cut(reportOf(t, converted(t, text, nil)), "\nConfigMap edge/nginx")
	if !strings.Contains(global, "put these ranges into addresses.deny") || strings.Contains(global, "or with public") {
		t.Errorf("the advice would drop block-cidrs:\n%s", global)
	}
}

func TestNotesConcernOnlyWhatAnIngressHas(t *testing.T) {
	const (
		cors    = annotationPrefix + "enable-cors: true, " + annotationPrefix + "cors-allow-origin: "
		satisfy = annotationPrefix + "satisfy: any, " + annotationPrefix + "whitelist-source-range: 10.0.0.0/8, " +
			annotationPrefix + "auth-type: basic, " + annotationPrefix + "auth-secret: users, "
	)
	expect(t, map[string]expectation{
		"one origin":  {plainIngress(cors + "'https://b.example'"), "exact          cors-allow-origin", "wildcard"},
		"a wildcard":  {plainIngress(cors + "'https://*.b.example'"), "a wildcard also covers", ""},
		"no auth-url": {plainIngress(satisfy), "denied address cannot log in", "asking the server"},
		"auth-url":    {plainIngress(satisfy + annotationPrefix + "auth-url: 'http://a/'"), "asking the server", ""},
	})
}
