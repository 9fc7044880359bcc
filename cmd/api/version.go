package api

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
)

// The linker sets these: see deploy/internal/program.
var (
	release string // such as v1.2.3
	commit  string // the full hash, followed by "-dirty" if files were changed
)

// BuildVersion returns the release and the commit that was built ("v1.2.3+0123456789ab"), or the one of them that is
// known, else "devel". Builds of different commits have different versions.
func BuildVersion() string { return thisBuild().String() }

// BuildCommit returns the commit that was built, followed by "-dirty" if files were changed; "" = unknown.
func BuildCommit() string { return thisBuild().commit }

type build struct{ release, commit string }

func thisBuild() build {
	if info, ok := debug.ReadBuildInfo(); ok && release == "" && commit == "" {
		return recordedIn(info)
	}
	return build{release, commit}
}

// pseudoVersion matches the version that Go gives to a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// recordedIn returns what Go has recorded: go build knows the commit, and go install MODULE@VERSION the version.
func recordedIn(info *debug.BuildInfo) build {
	var b build
	version, dirty := strings.CutSuffix(info.Main.Version, "+dirty")
	if m := pseudoVersion.FindStringSubmatch(version); m != nil {
		b.commit = m[1]
	} else if version != "(devel)" {
		b.release = version
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			b.commit = s.Value
		}
	}
	if dirty {
		b.commit += "-dirty"
	}
	return b
}

func (b build) String() string {
	short, dirty := strings.CutSuffix(b.commit, "-dirty")
	if short = short[:min(len(short), 12)]; dirty {
		short += "-dirty"
	}
	if b.release != "" && short != "" {
		return b.release + "+" + short
	}
	return cmp.Or(b.release, short, "devel")
}
