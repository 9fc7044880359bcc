// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"strings"
	"testing"
)

// These tests pin the results that depend on Coraza's defaults, so that an update of Coraza cannot change them
// unnoticed.

const multipartType = "multipart/form-data; boundary=b"

// formOf returns a multipart body that repeats one part.
func formOf(boundary, parameters, value string, parts int) string {
	part := "--" + boundary + "\r\nContent-Disposition: form-data;" + parameters + "\r\n\r\n" + value + "\r\n"
	return strings.Repeat(part, parts) + "--" + boundary + "--\r\n"
}

func TestUploadsOfOrdinaryClientsPass(t *testing.T) {
	const file = ` name="f"; filename="a.png"`
	s := newServer(RuleFiles{Before: ruleFile(t, `SecRule FILES "!@rx \.(?:png|php)$" "id:7,phase:2,deny"`)})
	for _, c := range []struct {
		boundary, parameters, value string
		parts                       int
		want                        string
	}{
		{"b", file, "x", 1000, ""},
		{"b", file, "x", 1001, "200104"},
		{"b", ` name="user.photo"; filename="Ann's.png"`, "x", 600, ""},
		{"*****", file, "x", 1, ""},
		{"##a##", file, "x", 1, ""},
		{"*****", ` name="f"`, ".htpasswd", 1, "930120"},
		{"b", ` name="f"; filename*=utf-8''M%C3%A4rz%201.png`, "x", 600, ""},
		{"b", `name=f;filename*=iso-8859-1'de'M%E4rz.png`, "x", 1, ""},
		{"b", ` name="f"; filename*=utf-8''a.txt`, "x", 1, "7"},
		{"b", ` name="f"; filename*=utf-8''a.%70hp`, "x", 1, "933110"},
		{"b", ` name="f"; filename*=utf-8''a%22b.png`, "x", 1, "920120"},
	} {
		call := typedCall(formOf(c.boundary, c.parameters, c.value, c.parts), "multipart/form-data;boundary="+c.boundary)
		if got := s.reason("a", call); got != c.want {
			t.Errorf("%+v is refused by %q", c, got)
		}
	}
}

func TestAmbiguousUploadsAreRefused(t *testing.T) {
	s := newServer(RuleFiles{})
	for parameters, boundary := range map[string]string{
		` name="f"`: "a'*'b",
		` name="f"; filename*=utf-8''a%0D%0A%0D%0Ab`: "b",
	} {
		call := typedCall(formOf(boundary, parameters, "x", 1), "multipart/form-data; boundary="+boundary)
		if got := s.reason("a", call); got != "200003" {
			t.Errorf("%s with the boundary %s is refused by %q", parameters, boundary, got)
		}
	}
}

func TestTheLimitOfArgumentsHasItsOwnRules(t *testing.T) {
	usual, raised := newServer(RuleFiles{}), newServer(RuleFiles{Before: ruleFile(t, "SecArgumentsLimit 2000")})
	for _, c := range []struct{ mediaType, body, want, wantRaised string }{
		{"application/x-www-form-urlencoded", strings.Repeat("parcel=arrived&", 1001), "200005", ""},
		{"application/json", "[" + strings.Repeat("1,", 1000) + "1]", "200005", ""},
		{multipartType, formOf("b", ` name="a"`, "1", 1001), "200005", "200104"},
		{"text/xml", "<a>" + strings.Repeat(`<b c="1"/>`, 1001) + "</a>", "200104", "200104"},
	} {
		call := typedCall(c.body, c.mediaType)
		for s, want := range map[*Server]string{usual: c.want, raised: c.wantRaised} {
			if got := s.reason("a", call); got != want {
				t.Errorf("%s is refused by %q, want %q", c.mediaType, got, want)
			}
			if want == "" {
				continue
			}
			if got := s.reasonUnder(usualSettings+`, "exempt": {"": [`+want+`]}`, "a", call); got != "" {
				t.Errorf("without rule %s, %s is refused by %q", want, c.mediaType, got)
			}
		}
	}
}

func TestRulesReadTheURIAsItWasSent(t *testing.T) {
	s := newServer(RuleFiles{Before: ruleFile(t, `SecRule REQUEST_URI "@contains %40" "id:7,phase:1,deny"
SecRule REQUEST_URI "@beginsWith /my%20files" "id:8,phase:1,pass,nolog,ctl:ruleRemoveById=930120"`)})
	for path, want := range map[string]string{"/?to=a%40b": "7", "/my%20files?q=.htpasswd": "", "/?q=%25uFF01": ""} {
		if got := s.reason("a", callOf(path, "")); got != want {
			t.Errorf("%s is refused by %q, want %q", path, got, want)
		}
	}
}

func TestAnotherLineHidesNothing(t *testing.T) {
	s := newServer(RuleFiles{Before: ruleFile(t, `SecRule ARGS:a "@rx ^closed$" "id:7,phase:1,deny"
SecRule ARGS:b \
  "^closed$" "id:8,phase:1,deny"
SecRule ARGS:e|\
ARGS:f "@rx ^closed$" "id:11,phase:1,deny"
SecRule ARGS:c "!@rx ^open$" "id:9,phase:1,deny"
SecRule \
  ARGS:d "@streq closed" "id:10,phase:1,deny"`)})
	for query, want := range map[string]string{"a=x%0Aclosed": "7", "b=closed%0A": "8", "c=open%0Ax": "9", "c=open": "",
		"d=closed": "10", "f=x%0Aclosed": "11", "q=%3Bps%0Ax": "932340"} {
		if got := s.reason("a", callOf("/?"+query, "")); got != want {
			t.Errorf("%s is refused by %q, want %q", query, got, want)
		}
	}
}

func TestAnUpdateOfAnUnknownRuleIsRefused(t *testing.T) {
	own := ruleFile(t, `SecAction "id:'7',phase:1,pass"`)[0]
	for text, want := range map[string]string{
		`SecRuleUpdateTargetById 94210 "!ARGS:a"`:                                "own.conf",
		`SecRuleUpdateActionById 94210 "pass"`:                                   "94210",
		"SecRuleUpdateTargetById 942100 \"!ARGS:a\"\nSecRuleRemoveById 942100":   "<nil>",
		"# id:8\nSecRuleUpdateActionById 8 \"deny\"":                             "rule 8",
		"SecRuleUpdateActionById 8 \"deny\"\nSecAction \"id:8,phase:1,pass\"":    "rule 8",
		"SecRuleUpdateTargetById 942000-942999 \"!ARGS:a\"":                      "<nil>",
		"Include " + own + "\nSecRuleUpdateActionById 7 \"deny\"":                "<nil>",
		"SecRuleUpdateActionById 200104 \"pass\"\n# SecRuleUpdateActionById 1 a": "<nil>",
	} {
		if _, err := (RuleFiles{After: ruleFile(t, text)}).load(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: the error is %v, want %q", text, err, want)
		}
	}
}
