package credential

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tg123/go-htpasswd"
	encodings "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Users maps the user names of an htpasswd file to their password hashes.
type Users map[string]Hash

// Hash is the hash of a password.
type Hash struct {
	Text    string
	decoded htpasswd.EncodedPasswd
}

// Matches reports whether h is the hash of password. It may take half a second of CPU time.
func (h Hash) Matches(password string) bool {
	return len(password) <= MaxLength && h.decoded.MatchesPassword(password)
}

// hashSchemes lists the supported kinds of password hashes. Each pattern matches a whole hash, because the htpasswd
// library checks little more than the prefix. A pattern's capture group is the cost, which is bounded because any
// client can make a proxy compute the hash.
var hashSchemes = []struct {
	pattern          *regexp.Regexp
	decode           htpasswd.PasswdParser
	costName         string
	minCost, maxCost int
}{
	{regexp.MustCompile(`^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$`), htpasswd.AcceptBcrypt, "bcrypt cost", 4, 12},
	{pattern: regexp.MustCompile(`^\$(?:apr1|1)\$[^$\s]{0,8}\$[./A-Za-z0-9]{22}$`), decode: htpasswd.AcceptMd5},
	{pattern: regexp.MustCompile(`^\{SHA}[+/A-Za-z0-9]{27}=$`), decode: htpasswd.AcceptSha},
	{pattern: regexp.MustCompile(`^\{SSHA}[+/A-Za-z0-9]{27,128}=*$`), decode: htpasswd.AcceptSsha},
	{shaCryptPattern(5, 43), htpasswd.AcceptCryptSha, "number of rounds", 1000, 700_000},
	{shaCryptPattern(6, 86), htpasswd.AcceptCryptSha, "number of rounds", 1000, 700_000},
}

func shaCryptPattern(id, length int) *regexp.Regexp {
	return regexp.MustCompile(
		fmt.Sprintf(`^\$%d\$(?:rounds=([1-9]\d*)\$)?[+./A-Za-z0-9]{1,16}\$[./A-Za-z0-9]{%d}$`, id, length))
}

// ParseUsers is like ReadUsers, but fails if a line cannot be used.
func ParseUsers(file []byte) (Users, error) { return failIfSkipped(ReadUsers(file)) }

// ReadUsers reads an htpasswd file, and returns an error for each line that it skips. As in Apache and nginx, a colon
// and a comment may follow the hash, and only a user's first line counts, even if that line is skipped.
func ReadUsers(file []byte) (_ Users, skipped []error, _ error) {
	if len(file) > maxFileBytes {
		return nil, nil, fmt.Errorf("it has %d bytes, the limit is %d: remove users", len(file), maxFileBytes)
	}
	out, seen, number := Users{}, map[string]bool{}, 0
	for line := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(decodeText(file))) {
		number++
		line = strings.TrimFunc(line, isSpaceOrBOM)
		if line == "" || line[0] == '#' {
			continue
		}
		name, hash, err := parseUser(line)
		if err != nil {
			skipped = append(skipped, fmt.Errorf("line %d %w", number, err))
		} else if !seen[name] {
			out[name] = hash
		}
		seen[name] = true
	}
	switch {
	case len(out) == 0 && len(skipped) > 0:
		return nil, skipped, skipped[0]
	case len(out) == 0:
		return nil, nil, errors.New("it has no users: add one with htpasswd -B")
	case len(out) > MaxEntries:
		return nil, skipped, fmt.Errorf("it has %d users, the limit is %d: remove some", len(out), MaxEntries)
	}
	return out, skipped, nil
}

// decodeText removes a byte order mark, and converts the UTF-16 that Windows PowerShell writes.
func decodeText(file []byte) string {
	if text, _, err := transform.Bytes(encodings.BOMOverride(transform.Nop), file); err == nil {
		return string(text)
	}
	return string(file)
}

// isSpaceOrBOM reports whether r is white space or a byte order mark. Concatenated files have such marks in the middle.
func isSpaceOrBOM(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

func parseUser(line string) (name string, _ Hash, _ error) {
	name, rest, ok := strings.Cut(line, ":")
	name = strings.TrimSpace(name)
	switch {
	case !ok || name == "":
		return "", Hash{}, errors.New("is not USER:HASH: write it with htpasswd -B")
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return "", Hash{}, errors.New("has a name that is no printable text: save the file as UTF-8")
	case len(name) > MaxLength:
		return "", Hash{}, fmt.Errorf("has a name of more than %d bytes: shorten it", MaxLength)
	}
	text, _, _ := strings.Cut(rest, ":")
	hash, err := parseHash(strings.TrimSpace(text))
	return name, hash, err
}

func parseHash(text string) (Hash, error) {
	for _, s := range hashSchemes {
		match := s.pattern.FindStringSubmatch(text)
		if match == nil {
			continue
		}
		if s.costName != "" && match[1] != "" {
			if cost, err := strconv.Atoi(match[1]); err != nil || cost < s.minCost || cost > s.maxCost {
				return Hash{}, fmt.Errorf(
					"has a %s that is not from %d to %d: hash the password again with htpasswd -B",
					s.costName, s.minCost, s.maxCost)
			}
		}
		if decoded, err := s.decode(text); err == nil { // Drop the error, because it would quote the hash.
			return Hash{text, decoded}, nil
		}
	}
	if strings.HasPrefix(text, "$$") {
		return Hash{}, errors.New("has $$ in its hash, as in a Compose file: write each $ once")
	}
	return Hash{}, errors.New("has no complete hash of the kinds bcrypt, apr1, SHA-crypt or {SHA}: hash the password " +
		"with htpasswd -B, and keep the shell from expanding $")
}

// Bytes returns the users as a canonical htpasswd file: sorted by name, and without comments.
func (u Users) Bytes() []byte {
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(u)) {
		out.WriteString(name + ":" + u[name].Text + "\n")
	}
	// Drop the final newline, so that the result is never longer than the original file. That file may be exactly at
	// the size limit, and the result must parse again.
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}
