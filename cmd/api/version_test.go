package api

import (
	"runtime/debug"
	"testing"
)

func TestVersionOfABuildWithoutLinkerFlags(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef01234567"
	for _, c := range []struct{ module, revision, want string }{
		{"(devel)", "", "devel"},
		{"v1.2.3", "", "v1.2.3"},
		{"v0.0.0-20260102030405-0123456789ab", "", "0123456789ab"},
		{"v1.2.3", hash, "v1.2.3+0123456789ab"},
		{"v1.2.4-0.20260102030405-0123456789ab+dirty", hash, "0123456789ab-dirty"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.module}}
		if c.revision != "" {
			info.Settings = []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}}
		}
		if got := recordedIn(info).String(); got != c.want {
			t.Errorf("module %s, revision %q: version %q, want %q", c.module, c.revision, got, c.want)
		}
	}
}
