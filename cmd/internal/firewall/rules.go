// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	coreruleset "github.com/corazawaf/coraza-coreruleset/v4"
	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/experimental"
	"github.com/corazawaf/coraza/v3/types"
)

//go:embed defaults.conf
var defaults string

// RuleFiles names files with further directives in ModSecurity's language.
type RuleFiles struct {
	Before []string // These files come before the Core Rule Set, and can change its settings.
	After  []string // These files can remove and update its rules.
}

// ruleSet holds the compiled rules.
type ruleSet struct {
	waf        coraza.WAF
	exemptible []int // the IDs of the rules that an exemption without IDs covers
}

// load compiles the defaults, the files and the Core Rule Set's rules for requests.
func (f RuleFiles) load() (*ruleSet, error) {
	files := &ruleFS{RuleFiles: f}
	config := coraza.NewWAFConfig().WithRootFS(files).WithDirectives(defaults)
	for _, name := range f.Before {
		config = config.WithDirectivesFromFile(name)
	}
	config = config.WithDirectivesFromFile("@owasp_crs/REQUEST-*.conf")
	for _, name := range f.After {
		config = config.WithDirectivesFromFile(name)
	}
	rules := &ruleSet{}
	var err error
	rules.waf, err = coraza.NewWAF(experimental.WAFConfigWithRuleObserver(config, func(r types.RuleMetadata) {
		if r.ID() != 0 && !controlsParsing(r.ID()) {
			rules.exemptible = append(rules.exemptible, r.ID())
		}
	}))
	if err == nil {
		err = files.checkUpdates()
	}
	if err != nil && files.current != "" {
		return nil, fmt.Errorf("load the rules in %s: %w", files.current, err)
	}
	return rules, err
}

// ruleFS gives Coraza the embedded rule set, whose names begin with "@", and the files of the machine.
type ruleFS struct {
	RuleFiles
	current   string // Coraza's errors name no file, so this is the last listed or refused one.
	afterCore bool   // The Core Rule Set has been read.
	read      []ruleText
}

// ruleText is the content of a file with directives.
type ruleText struct {
	name string
	text []byte
}

var (
	// idOrUpdate matches a comment, the ID of a rule, the ID that a directive updates, or an Include.
	idOrUpdate = regexp.MustCompile(`(?im)^[ \t]*#.*|\bid[\s\\]*:[\s\\']*0*(\d+)|` +
		`^[ \t]*(?:SecRuleUpdate(?:Target|Action)ById[\s\\]+0*(\d+)\s|(Include)\s)`)
	anyDirective = regexp.MustCompile(`(?im)^\s*Sec(Rule\w*|Action)\s`)
	lineEnd      = regexp.MustCompile(`\r*\n|\r`)
)

func (r *ruleFS) Open(name string) (fs.File, error) {
	if strings.HasPrefix(name, "@") {
		return coreruleset.FS.Open(name)
	}
	return os.Open(name)
}

// Glob fails if nothing matches, because Coraza would go on without the rules.
func (r *ruleFS) Glob(pattern string) ([]string, error) {
	if strings.HasPrefix(pattern, "@") {
		return fs.Glob(coreruleset.FS, pattern)
	}
	names, err := filepath.Glob(pattern)
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("no file matches %s", pattern)
	}
	return names, err
}

func (r *ruleFS) ReadFile(name string) ([]byte, error) {
	if strings.HasPrefix(name, "@") {
		r.afterCore = r.afterCore || strings.HasPrefix(name, "@owasp_crs/")
		text, err := fs.ReadFile(coreruleset.FS, name)
		r.read = append(r.read, ruleText{name, text})
		return matchEachLine(text), err
	}
	text, err := os.ReadFile(name)
	text = lineEnd.ReplaceAll(toUTF8(text), []byte("\n"))
	isListed := func(pattern string) bool {
		matched, _ := filepath.Match(filepath.Clean(pattern), filepath.Clean(name))
		return matched || pattern == name
	}
	listed := slices.ContainsFunc(slices.Concat(r.Before, r.After), isListed)
	if !listed && !anyDirective.Match(text) {
		return text, err // It holds the data of an operator, such as @pmFromFile.
	}
	text = matchEachLine(text)
	r.read = append(r.read, ruleText{name, text})
	if err = errors.Join(err, checkDirectives(text, !r.afterCore)); listed || err != nil {
		r.current = name
	}
	return text, err
}

// rxOperator matches a rule up to its regular expression, unless that is negated. Rules may leave out "@rx".
var rxOperator = regexp.MustCompile(
	`(?im)^([ \t]*SecRule[\s\\]+[^\s\\](?:\\\n\s*|\S)*[\s\\]+")(?:@rx +|([^@!"\s\\]|\\\S))`)

// matchEachLine makes ^ and $ match at each line of a value. Otherwise a second line hides a command such as ";ps" from
// the rules. Coraza offers this only with a build tag, which a plain go build would lack.
func matchEachLine(rules []byte) []byte { return rxOperator.ReplaceAll(rules, []byte("$1@rx (?m)$2")) }

// checkUpdates fails if a user's file updates a rule that is not defined by then, which Coraza skips silently. It
// searches the texts, because the loaded rules lack those that were removed after their update.
func (r *ruleFS) checkUpdates() error {
	defined := map[string]bool{}
	define := func(files ...ruleText) {
		for _, file := range files {
			for _, found := range idOrUpdate.FindAllSubmatch(file.text, -1) {
				defined[string(found[1])] = true
			}
		}
	}
	define(ruleText{text: []byte(defaults)})
	for i, file := range r.read {
		for _, found := range idOrUpdate.FindAllSubmatch(file.text, -1) {
			defined[string(found[1])] = true
			if found[3] != nil { // Coraza reads an included file after the text that names it.
				define(r.read[i+1:]...)
			}
			if id := string(found[2]); id != "" && !defined[id] {
				r.current = file.name
				return fmt.Errorf("it updates rule %s, which no earlier line defines: correct the ID, or move the line", id)
			}
		}
	}
	return nil
}
