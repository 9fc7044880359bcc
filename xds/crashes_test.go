package xds

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
)

func reportedCrashes(value string) *Crashes {
	p := newPipe()
	defer p.cancel()
	p.ctx = metadata.NewIncomingContext(p.ctx, metadata.Pairs(crashesHeader, value))
	return crashesOf(p)
}

func TestCrashesOfAProxyAreNotTrusted(t *testing.T) {
	for _, text := range []string{"", "null", "{}", `{"total":1}`, `{"total":0,"last":[{}]}`, `{"total":1,"last":1}`,
		`{"total":99,"last":[{}` + strings.Repeat(",{}", KeptCrashes) + `]}`} {
		if c := reportedCrashes(base64.RawURLEncoding.EncodeToString([]byte(text))); c != nil {
			t.Errorf("%s is taken for %+v", text, c)
		}
	}
	sent := &Crashes{Total: 3, Last: []Crash{{Time: time.Unix(-1, 0), Hung: true,
		Cause: "\x1b[2J" + strings.Repeat("x", 1000)}}}
	c := reportedCrashes(sent.header()["value"].(string))
	if got := c.Newest(); c.Total != 3 || !got.Hung || got.Time.Unix() < 0 || len(got.Cause) > 210 ||
		strings.Contains(got.Cause, "\x1b") {
		t.Errorf("got %+v", c)
	}
}
