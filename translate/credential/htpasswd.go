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

// Users are the users of an htpasswd file, with the hashes of their passwords.
type Users map[string]Hash

// Hash is the hash of a password.
type Hash struct {
	Text    string
	decoded htpasswd.EncodedPasswd
}

// Matches reports whether this is the hash of a password. It may take half a second of CPU time.
func (h Hash) Matches(password string) bool {
	return len(password) <= MaxLength && h.decoded.MatchesPassword(password)
}

// schemes are the supported hashes. The library checks little more than their prefixes. The group of a pattern is the
// cost, which is bounded because any client can make a proxy pay it.
var schemes = []struct {
	pattern     *regexp.Regexp
	decode      htpasswd.PasswdParser
	cost        string
	least, most int
}{
	{regexp.MustCompile(`^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$`), htpasswd.AcceptBcrypt, "bcrypt cost", 4, 12},
	{pattern: regexp.MustCompile(`^\$(?:apr1|1)\$[^$\s]{0,8}\$[./A-Za-z0-9]{22}$`), decode: htpasswd.AcceptMd5},
	{pattern: regexp.MustCompile(`^\{SHA}[+/A-Za-z0-9]{27}=$`), decode: htpasswd.AcceptSha},
	{pattern: regexp.MustCompile(`^\{SSHA}[+/A-Za-z0-9]{27,128}=*$`), decode: htpasswd.AcceptSsha},
	{shaCrypt(5, 43), htpasswd.AcceptCryptSha, "number of rounds", 1000, 700_000},
	{shaCrypt(6, 86), htpasswd.AcceptCryptSha, "number of rounds", 1000, 700_000},
}

func shaCrypt(id, length int) *regexp.Regexp {
	return regexp.MustCompile(
		fmt.Sprintf(`^\$%d\$(?:rounds=([1-9]\d*)\$)?[+./A-Za-z0-9]{1,16}\$[./A-Za-z0-9]{%d}$`, id, length))
}

// ParseUsers is like ReadUsers, but fails if a line cannot be used.
func ParseUsers(file []byte) (Users, error) { return strictly(ReadUsers(file)) }

// ReadUsers reads an htpasswd file, and returns an error for each line that it skips. As in Apache and nginx, a comment
// may follow the hash after a colon, and the first line of a user counts, even if it is skipped.
func ReadUsers(file []byte) (_ Users, skipped []error, _ error) {
	if len(file) > maxFile {
		return nil, nil, fmt.Errorf("it has %d bytes, the limit is %d: remove users", len(file), maxFile)
	}
	out, seen, number := Users{}, map[string]bool{}, 0
	for line := range strings.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(decode(file))) {
		number++
		line = strings.TrimFunc(line, isBlank)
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

// decode removes a byte order mark, and converts the UTF-16 that Windows PowerShell writes.
func decode(file []byte) string {
	if text, _, err := transform.Bytes(encodings.BOMOverride(transform.Nop), file); err == nil {
		return string(text)
	}
	return string(file)
}

// isBlank includes the byte order mark, which joined files have in their middle.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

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
	for _, s := range schemes {
		match := s.pattern.FindStringSubmatch(text)
		if match == nil {
			continue
		}
		if s.cost != "" && match[1] != "" {
			if cost, err := strconv.Atoi(match[1]); err != nil || cost < s.least || cost > s.most {
				return Hash{}, fmt.Errorf(
					"has a %s that is not from %d to %d: hash the password again with htpasswd -B",
					s.cost, s.least, s.most)
			}
		}
		if decoded, err := s.decode(text); err == nil { // the error would quote the hash
			return Hash{text, decoded}, nil
		}
	}
	if strings.HasPrefix(text, "$$") {
		return Hash{}, errors.New("has $$ in its hash, as in a Compose file: write each $ once")
	}
	return Hash{}, errors.New("has no complete hash of the kinds bcrypt, apr1, SHA-crypt or {SHA}: hash the password " +
		"with htpasswd -B, and keep the shell from expanding $")
}

// Bytes returns the users as a file that depends neither on their order nor on comments.
func (u Users) Bytes() []byte {
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(u)) {
		out.WriteString(name + ":" + u[name].Text + "\n")
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")) // never longer than the original, which may be at the limit
}
