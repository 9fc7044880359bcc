package translate

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

func TestRateLimitServices(t *testing.T) {
	s := &RateLimitServices{}
	for address, want := range map[string]string{
		"limits:8081": "write grpc://", "http://limits:8081": "write grpc://", "grpc://limits": "write grpc://",
		"grpc://limits:0": "write grpc://", "grpc://limits:65536": "write grpc://", "grpc://:8081": "write grpc://",
		"grpc://limits:8081/x": "write grpc://", "grpc://me@limits:8081": "write grpc://",
		"grpcs://192.0.2.1:8081": "not an IP address", "a=grpc://x:1 a=grpc://y:1": "second address",
	} {
		if err := s.SetAddresses(strings.Fields(address)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
	for _, text := range []string{"ca.crt", "-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----\n"} {
		if s.SetTrust(text) == nil {
			t.Errorf("%q is trusted", text)
		}
	}
	if err := s.SetAddresses([]string{"grpcs://limits.example:443", "home=grpc://[2001:db8::1]:8081"}); err != nil {
		t.Fatal(err)
	}
	for cluster, want := range map[string]string{"home": "2001:db8::1", "east": "limits.example"} {
		if got := (Config{Cluster: cluster, RateLimitServices: s}).rateLimitService(); got == nil || got.Host != want {
			t.Errorf("%s has %+v, want %s", cluster, got, want)
		}
	}
	if got := (Config{Level: format.Policies - 1, RateLimitServices: s}).rateLimitService(); got != nil {
		t.Errorf("records of an earlier format have %+v", got)
	}
}
