// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bufio"
	"bytes"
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

	"github.com/fleetgate/fleetgate/translate/envoy"
)

//go:embed defaults.conf
var defaults string

// plainJSONNames keeps rule 930120 from taking the path of a JSON value for a file: Coraza joins the keys with dots,
// so that user and profile become "json.user.profile".
const plainJSONNames = `SecRuleUpdateTargetById 930120 "!ARGS_NAMES:/^json(?:\.[\w@$-]+)+$/"`

// RuleFiles names files with further directives in ModSecurity's language.
type RuleFiles struct {
	Before []string // These files come before the Core Rule Set, and can change its settings.
	After  []string // These files can remove and update its rules.
}

// load compiles the defaults, the files and the Core Rule Set's rules for requests.
func (f RuleFiles) load() (coraza.WAF, error) {
	files := &ruleFS{RuleFiles: f}
	config := coraza.NewWAFConfig().WithRootFS(files).WithDirectives(defaults)
	for _, name := range f.Before {
		config = config.WithDirectivesFromFile(name)
	}
	config = config.WithDirectivesFromFile("@owasp_crs/REQUEST-*.conf").WithDirectives(plainJSONNames)
	for _, name := range f.After {
		config = config.WithDirectivesFromFile(name)
	}
	waf, err := coraza.NewWAF(config)
	if err != nil && files.current != "" {
		return nil, fmt.Errorf("load the rules in %s: %w", files.current, err)
	}
	return waf, err
}

// ruleFS gives Coraza the embedded rule set, whose names begin with "@", and the files of the machine.
type ruleFS struct {
	RuleFiles
	current   string // Coraza's errors name no file, so this is the last listed or refused one.
	afterCore bool   // The Core Rule Set has been read.
}

var anyDirective = regexp.MustCompile(`(?im)^\s*Sec(Rule\w*|Action)\s`)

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
		return fs.ReadFile(coreruleset.FS, name)
	}
	text, err := os.ReadFile(name)
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	isListed := func(pattern string) bool {
		matched, _ := filepath.Match(filepath.Clean(pattern), filepath.Clean(name))
		return matched || pattern == name
	}
	listed := slices.ContainsFunc(slices.Concat(r.Before, r.After), isListed)
	if !listed && !anyDirective.Match(text) {
		return text, err // It holds the data of an operator, such as @pmFromFile.
	}
	if err = errors.Join(err, checkDirectives(text, !r.afterCore)); listed || err != nil {
		r.current = name
	}
	return text, err
}

// checkDirectives finds the mistakes for which Coraza would silently ignore a directive.
func checkDirectives(text []byte, isBefore bool) error {
	isTooLong := func(line []byte) bool { return len(line) >= bufio.MaxScanTokenSize }
	switch {
	case slices.ContainsFunc(bytes.Split(text, []byte("\n")), isTooLong):
		return errors.New("it has a line of 64 KiB or more: split it with backslashes")
	case bytes.ContainsRune(text, 0):
		return errors.New("it is not UTF-8: save it in that encoding")
	case regexp.MustCompile(`\r[^\r\n]`).Match(text):
		return errors.New("its lines end with a carriage return alone: save it with line feeds")
	case regexp.MustCompile(`(?m)^[ \t]*[^#\s].*\\\s*(^[ \t]*#.*\s*)*\z`).Match(text):
		return errors.New("its last directive ends with a backslash: complete it")
	case regexp.MustCompile(`(?im)^\s*SecRuleEngine\s+"?(Off|DetectionOnly)`).Match(text):
		return errors.New("with its SecRuleEngine, all requests would pass unlogged: set mode: Report in the policies")
	case regexp.MustCompile(fmt.Sprintf(`(?im)^\s*SecRuleRemoveById\b.*\b%d\b`, envoy.FirewallScoreRule)).Match(text):
		return fmt.Errorf("without rule %d, attacks would pass unlogged: set mode: Report in the policies",
			envoy.FirewallScoreRule)
	case isBefore && regexp.MustCompile(`(?im)^\s*SecRule(Remove|Update)`).Match(text):
		return errors.New("it removes or updates rules that are not loaded yet: move those lines to --rules-after")
	}
	return nil
}
