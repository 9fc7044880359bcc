package agent

import (
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

const (
	// maxSessionBytesPerCookie is the number of bytes of an encrypted session that one cookie holds. Browsers drop
	// cookies larger than 4096 bytes.
	maxSessionBytesPerCookie = 3800

	sessionCookiePrefix      = "s" // followed by the index of the session's part
	loginAttemptCookiePrefix = "a" // followed by the OAuth state parameter
	longPathCookiePrefix     = "u" // followed by the index of the path's part
	refreshRefusedCookieName = "r"
)

// cookieJar reads and writes the cookies of one policy during one request.
type cookieJar struct {
	prefix         string // prefix of all the policy's cookie names
	secure         bool
	aead           cipher.AEAD
	associatedData string // AEAD data that binds cookie values to an origin and to session settings

	names            []string          // the policy's cookie names without prefix; browsers send the oldest first
	values           map[string]string // by name
	otherCookies     []string          // the request's other cookies, as they were sent
	setCookieHeaders []*corev3.HeaderValueOption
}

func newCookieJar(aead cipher.AEAD, policy, associatedData string, secure bool, headers []string) *cookieJar {
	id := sha256.Sum256([]byte(policy))
	j := &cookieJar{prefix: fmt.Sprintf("fleetgate-%x-", id[:6]), secure: secure, aead: aead,
		associatedData: associatedData,
		values:         map[string]string{}}
	plain := j.prefix
	if secure {
		j.prefix = "__Host-" + j.prefix // No other host in the domain can set a __Host- cookie.
	}
	for pair := range strings.SplitSeq(strings.Join(headers, ";"), ";") {
		pair = strings.Trim(pair, " \t")
		rest, ours := strings.CutPrefix(pair, j.prefix)
		if name, value, _ := strings.Cut(rest, "="); ours {
			j.names, j.values[name] = append(j.names, name), value
		} else if pair != "" && !strings.HasPrefix(pair, plain) && utf8.ValidString(pair) { // Envoy accepts only UTF-8.
			j.otherCookies = append(j.otherCookies, pair)
		}
	}
	return j
}

// set adds a Set-Cookie header. If maxAge is 0, the cookie expires when the browser closes. If maxAge is negative, the
// cookie is deleted.
func (j *cookieJar) set(name, value string, maxAge int) {
	cookie := http.Cookie{Name: j.prefix + name, Value: value, Path: "/", MaxAge: maxAge, Secure: j.secure,
		HttpOnly: true, SameSite: http.SameSiteLaxMode}
	if text := cookie.String(); text != "" {
		j.setCookieHeaders = append(j.setCookieHeaders, appendHeaderOption("set-cookie", text))
	}
}

// appendHeaderOption returns a header option that appends value and keeps the header's existing values.
func appendHeaderOption(name, value string) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}}
}

func (j *cookieJar) encryptValue(name string, value any) string {
	plain, _ := json.Marshal(value) // cannot fail: value holds only JSON types
	nonce := make([]byte, j.aead.NonceSize())
	_, _ = rand.Read(nonce) // it never returns an error
	return base64.RawURLEncoding.EncodeToString(j.aead.Seal(nonce, nonce, plain, []byte(name+" "+j.associatedData)))
}

func (j *cookieJar) decryptValue(name, text string, value any) bool {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	size := j.aead.NonceSize()
	if err != nil || len(sealed) < size {
		return false
	}
	plain, err := j.aead.Open(nil, sealed[:size], sealed[size:], []byte(name+" "+j.associatedData))
	return err == nil && decodeKeepingNumbers(plain, value) == nil
}

// session returns the browser's session, which may have expired, or nil.
func (j *cookieJar) session() *session {
	if s := new(session); j.decryptValue(sessionCookiePrefix, j.joinParts(sessionCookiePrefix), s) {
		return s
	}
	return nil
}

func (j *cookieJar) setSession(s *session) {
	j.setParts(sessionCookiePrefix, j.encryptValue(sessionCookiePrefix, s), 0)
}

// joinParts returns a value that may span several cookies, whose names are the prefix and an index. A cookie value that
// ends in "." continues in the next cookie.
func (j *cookieJar) joinParts(prefix string) string {
	var text strings.Builder
	for i, more := 0, true; more; i++ {
		var part string
		part, more = strings.CutSuffix(j.values[prefix+strconv.Itoa(i)], ".")
		text.WriteString(part)
	}
	return text.String()
}

// setParts stores a value for joinParts.
func (j *cookieJar) setParts(prefix, text string, maxAge int) {
	i := 0
	for ; len(text) > maxSessionBytesPerCookie; i, text = i+1, text[maxSessionBytesPerCookie:] {
		j.set(prefix+strconv.Itoa(i), text[:maxSessionBytesPerCookie]+".", maxAge)
	}
	j.set(prefix+strconv.Itoa(i), text, maxAge)
	j.deleteParts(prefix, i+1)
}

// deleteParts deletes the cookies that hold the parts of a value, starting at the given index.
func (j *cookieJar) deleteParts(prefix string, from int) {
	for i := from; i <= 2*maxSessionSize/maxSessionBytesPerCookie; i++ {
		if _, ok := j.values[prefix+strconv.Itoa(i)]; ok {
			j.set(prefix+strconv.Itoa(i), "", -1)
		}
	}
}

// setRefreshRefusedSince stores the time at which the provider first refused to refresh a session.
func (j *cookieJar) setRefreshRefusedSince(sessionID string, since int64) {
	j.set(refreshRefusedCookieName, j.encryptValue(refreshRefusedCookieName+sessionID, since),
		int(loginAttemptLifetime.Seconds()))
}

// refreshRefusedSince returns the time, in Unix milliseconds, at which the provider first refused to refresh the
// session. It returns 0 if no cookie records a refusal.
func (j *cookieJar) refreshRefusedSince(sessionID string) (since int64) {
	j.decryptValue(refreshRefusedCookieName+sessionID, j.values[refreshRefusedCookieName], &since)
	return since
}
