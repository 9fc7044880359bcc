package accesslog

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding/unicode"
)

const (
	ours = `[2026-01-05T10:00:00.000Z] 10.1.2.3 "GET /a?b=c HTTP/2" 200 - 3ms Shop.example -> 10.0.0.1:8080 ` +
		`HTTPRoute/shop/web/0/1`
	nginx = `10.1.2.3 - - [05/Jan/2026:10:00:00 +0000] "POST /a HTTP/1.1" 200 5 "-" "curl [x] host=evil" 80 0.001 ` +
		`[shop-web-80] [] 10.0.0.1:80, 10.0.0.2:80 0, 5 0.001, 0.002 502, 200 7d3e`
)

func read(t *testing.T, text string) *Log {
	t.Helper()
	l, err := Read(strings.NewReader(text), func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestFormats(t *testing.T) {
	own := Request{Method: "GET", Target: "/a?b=c", Host: "shop.example", Client: "10.1.2.3",
		Route: "HTTPRoute shop/web"}
	theirs := Request{Method: "POST", Target: "/a", Client: "10.1.2.3",
		Nginx: Nginx{Status: 200, Upstream: "shop-web-80", Forwarded: true}}
	named, escaped := theirs, theirs
	named.Host, named.Scheme, escaped.Target = "shop.example", "https", "/%C3%A4"
	for line, want := range map[string]Request{
		ours:  own,
		nginx: theirs,
		"[pod/gw-0/envoy] 2026-01-05T10:00:00.1Z " + ours: own,
		"2026-01-05T10:00:00.1Z stdout F " + nginx:        theirs,
		nginx + " host=shop.example scheme=https":         named,
		strings.Replace(nginx, "/a ", `/\xC3\xA4 `, 1):    escaped,
		`[pod/gw-0/envoy] {"authority":"shop.example","method":"GET","path":"/a?b=c","response_code":200,` +
			`"route_name":"HTTPRoute/shop/web/0/1","downstream_remote_address":"10.1.2.3:5000"}`: own,
		`{ "remote_addr": "10.1.2.3", "request": "POST /a HTTP/1.1", "host": "shop.example", "scheme": "https", ` +
			`"status": 200, "proxy_upstream_name": "shop-web-80", "upstream_addr": "10.0.0.1:80" }`: named,
	} {
		if diff := cmp.Diff([]Entry{{want, 1, 1}}, read(t, line).Entries); diff != "" {
			t.Errorf("%s\n%s", line, diff)
		}
	}
}

func TestUnreadableLinesAreCountedAndNamed(t *testing.T) {
	got := read(t, strings.Join([]string{
		ours, "", "junk", ours[:70], nginx[:140],
		strings.Repeat("x", 3*maxLineBytes), `{"authority":`, `{"level": "info"}`,
		strings.Replace(nginx, "POST /a HTTP/1.1", `\x16\x03\x01`, 1), strings.Replace(ours, "Shop", "<b>", 1),
		ours + "\r" + ours, ours,
	}, "\n"))
	want := Summary{Lines: 12, Requests: 2, Unreadable: 9, Faults: []Fault{
		{errUnknownFormat.Error(), 3, []int{3, 4, 5}}, {errLineTooLong.Error(), 1, []int{6}},
		{errMalformedJSON.Error(), 1, []int{7}},
		{"JSON that lacks method, request_uri, status: add that to the format of the log", 1, []int{8}},
		{errInvalidRequest.Error(), 1, []int{9}}, {errInvalidHost.Error(), 1, []int{10}},
		{errCarriageReturn.Error(), 1, []int{11}}}}
	if diff := cmp.Diff(want, got.Summary); diff != "" || len(got.Entries) != 1 || got.Entries[0].Count != 2 {
		t.Errorf("%s%+v", diff, got.Entries)
	}
	if f := read(t, strings.Repeat("x\n", 100)).Faults[0]; f.Count != 100 || len(f.Lines) != maxFaultLines {
		t.Errorf("100 unreadable lines: %+v", f)
	}
}

func TestLogsAsPeopleSaveThem(t *testing.T) {
	text := ours + "\n" + nginx + "\n"
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	for name, saved := range map[string]string{"CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "BOM": "\ufeff" + text,
		"UTF-16": wide, "gzip": packed.String(), "no last newline": strings.TrimSpace(text)} {
		if diff := cmp.Diff(read(t, text), read(t, saved)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
	if _, err := Read(bytes.NewReader(packed.Bytes()[:packed.Len()-20]), func(int) {}); err == nil {
		t.Error("a gzip file that is cut off passes for a whole log")
	}
}

func TestJSONAsNginxWritesIt(t *testing.T) {
	const head = `{"status": 200, "vhost": "a.example", "method": "GET", `
	const named = head + `"request_uri": "/a", "proxy_upstream_name": "a-web-80", `
	forwarded := Nginx{Status: 200, Upstream: "a-web-80", Forwarded: true}
	own := Nginx{Status: 200, Upstream: "a-web-80"}
	unknown := Nginx{Status: 200, StatusOnly: true}
	for line, want := range map[string]Request{
		head + `"path": "/a b%", "request_query": "c=%20"}`:          {Target: "/a%20b%25?c=%20", Nginx: unknown},
		head + `"path": "/\xC3\xA4", "args": "-", "agent": "\x22"}`:  {Target: "/%C3%A4", Nginx: unknown},
		head + `"path": "/a?b", "args": "b"}`:                        {Target: "/a?b", Nginx: unknown},
		named + `"upstream_status": 502, 200, "time": 0.001, 0.002}`: {Target: "/a", Nginx: forwarded},
		named + `"upstream_status": 502 : 200 }`:                     {Target: "/a", Nginx: forwarded},
		named + `"upstream_status": -, "bytes": 5}`:                  {Target: "/a", Nginx: own},
		named + `"upstream_status": , "agent": "\\x \"a\": 1, \"b"}`: {Target: "/a", Nginx: own},
	} {
		want.Method, want.Host = "GET", "a.example"
		if diff := cmp.Diff([]Entry{{want, 1, 1}}, read(t, line).Entries); diff != "" {
			t.Errorf("%s\n%s", line, diff)
		}
	}
	if got := read(t, `{"status": 200, "uri": "/"}`).Faults; !strings.Contains(fmt.Sprint(got), "lacks method:") {
		t.Errorf("a line without a method: %v", got)
	}
}

func TestOutputOfAPod(t *testing.T) {
	lines := []string{strings.Repeat("-", 79), "NGINX Ingress controller", "  Release:       v1.15.1",
		"  Repository:    https://example.com/nginx", "  nginx version: nginx/1.27.1", "",
		`I0105 10:00:00.000000       7 controller.go:196] "Backend successfully reloaded"`,
		`W0105 10:00:00.000000       7 controller.go:110] Service "a/b" does not have any active Endpoint.`,
		`2026/01/05 10:00:00 [warn] 31#31: *5 a body is buffered, request: "POST /a HTTP/1.1", host: "a.example"`,
		"[10.1.2.3] [05/Jan/2026:10:00:00 +0000] TCP 200 5 7 0.001",
		"[2026-01-05 10:00:00.000][1][info][main] [source/server/server.cc:1] starting",
		`[2026-01-05T10:00:00.000Z] "a.example" 10.1.2.3:5000 - 5 7 3ms -> 10.0.0.1:443`,
		`{"time":"2026-01-05T10:00:00Z","level":"INFO","msg":"started"}`,
		`{"authority":null,"method":null,"protocol":null,"requested_server_name":"a.example","response_code":0}`,
		nginx, ours, `{"status": 200, "host": "a.example", "request": "GET / HTTP/1.1"}`}
	for _, form := range []string{"%s\n", "[pod/a/b] 2026-01-05T10:00:00.1Z %s\n",
		`{"log":%q,"stream":"stdout","time":"2026-01-05T10:00:00.1Z"}` + "\n"} {
		text := ""
		for _, line := range lines {
			if line != "" || form[0] != '[' {
				text += fmt.Sprintf(form, line)
			}
		}
		if got := read(t, text); got.Requests != 3 || got.Unreadable > 0 {
			t.Errorf("%s: %+v", form, got.Summary)
		}
	}
	forged := strings.Replace(nginx, "curl", "I0105 10:00:00.000", 1)
	if got := read(t, forged[:140]); got.Unreadable != 1 {
		t.Errorf("a client makes a damaged line pass for a message: %+v", got.Summary)
	}
}

func TestIncompleteLogs(t *testing.T) {
	good, scanner := strings.Repeat(nginx+"\n", 9), strings.Replace(nginx, "POST /a HTTP/1.1", `\x16\x03`, 1)+"\n"
	for more, want := range map[string]bool{"": false, "junk": false, "junk\n{\"a\":": true,
		strings.Repeat(scanner, 20): false} {
		if got := read(t, good+more).Incomplete(); got != want {
			t.Errorf("nine requests and %.30q: incomplete = %t", more, got)
		}
	}
}
