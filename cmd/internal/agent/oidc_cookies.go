package agent

import (
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

const (
	// cookieSize is the size of a part of a session. Browsers drop cookies of more than 4096 bytes.
	cookieSize = 3800
	// maxAttempts is the number of logins that a browser can have begun at once, such as in several tabs.
	maxAttempts = 8

	sessionCookie = "s" // followed by the number of the part
	attemptCookie = "a" // followed by the state
	refusalCookie = "r"
)

// cookieJar reads and writes the cookies of one policy during one request.
type cookieJar struct {
	prefix  string // prefix of all the policy's cookie names
	secure  bool
	aead    cipher.AEAD
	binding string // what values are valid for, beside their key

	names   []string          // without prefix; browsers send the oldest first
	values  map[string]string // by name
	others  []string          // the request's other cookies, as they were sent
	changes []*corev3.HeaderValueOption
}

func newCookieJar(aead cipher.AEAD, policy, binding string, secure bool, headers []string) *cookieJar {
	id := sha256.Sum256([]byte(policy))
	j := &cookieJar{prefix: fmt.Sprintf("fleetgate-%x-", id[:6]), secure: secure, aead: aead, binding: binding,
		values: map[string]string{}}
	plain := j.prefix
	if secure {
		j.prefix = "__Host-" + j.prefix // no other host of the domain can set such a cookie
	}
	for pair := range strings.SplitSeq(strings.Join(headers, ";"), ";") {
		pair = strings.Trim(pair, " \t")
		rest, ours := strings.CutPrefix(pair, j.prefix)
		if name, value, _ := strings.Cut(rest, "="); ours {
			j.names, j.values[name] = append(j.names, name), value
		} else if pair != "" && !strings.HasPrefix(pair, plain) && utf8.ValidString(pair) { // Envoy takes only UTF-8
			j.others = append(j.others, pair)
		}
	}
	return j
}

// set adds a Set-Cookie header. With maxAge 0, the cookie ends when the browser is closed; below that, it is deleted.
func (j *cookieJar) set(name, value string, maxAge int) {
	cookie := http.Cookie{Name: j.prefix + name, Value: value, Path: "/", MaxAge: maxAge, Secure: j.secure,
		HttpOnly: true, SameSite: http.SameSiteLaxMode}
	if text := cookie.String(); text != "" {
		j.changes = append(j.changes, addedHeader("set-cookie", text))
	}
}

// addedHeader keeps the other values of a header.
func addedHeader(name, value string) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}}
}

func (j *cookieJar) seal(name string, value any) string {
	plain, _ := json.Marshal(value) // it has only what was decoded from JSON
	nonce := make([]byte, j.aead.NonceSize())
	_, _ = rand.Read(nonce) // it never returns an error
	return base64.RawURLEncoding.EncodeToString(j.aead.Seal(nonce, nonce, plain, []byte(name+" "+j.binding)))
}

func (j *cookieJar) open(name, text string, value any) bool {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	size := j.aead.NonceSize()
	if err != nil || len(sealed) < size {
		return false
	}
	plain, err := j.aead.Open(nil, sealed[:size], sealed[size:], []byte(name+" "+j.binding))
	return err == nil && decodeExactly(plain, value) == nil
}

func sessionPart(i int) string { return sessionCookie + strconv.Itoa(i) }

// session returns the browser's session, which may have expired, or nil. A part that ends in "." has a successor.
func (j *cookieJar) session() *session {
	var text strings.Builder
	for i, more := 0, true; more; i++ {
		var part string
		part, more = strings.CutSuffix(j.values[sessionPart(i)], ".")
		text.WriteString(part)
	}
	if s := new(session); j.open(sessionCookie, text.String(), s) {
		return s
	}
	return nil
}

func (j *cookieJar) setSession(s *session) {
	text, i := j.seal(sessionCookie, s), 0
	for ; len(text) > cookieSize; i, text = i+1, text[cookieSize:] {
		j.set(sessionPart(i), text[:cookieSize]+".", 0)
	}
	j.set(sessionPart(i), text, 0)
	j.deleteSession(i + 1)
}

// deleteSession deletes the parts of the session from one on.
func (j *cookieJar) deleteSession(from int) {
	for i := from; i <= 2*maxSessionSize/cookieSize; i++ {
		if _, ok := j.values[sessionPart(i)]; ok {
			j.set(sessionPart(i), "", -1)
		}
	}
}

// addAttempt stores a login that begins, and deletes the oldest if there are too many.
func (j *cookieJar) addAttempt(state string, a attempt) {
	old := slices.DeleteFunc(slices.Clone(j.names), func(n string) bool { return !strings.HasPrefix(n, attemptCookie) })
	for _, name := range old[:min(max(len(old)+1-maxAttempts, 0), maxAttempts)] {
		j.set(name, "", -1)
	}
	j.setAttempt(state, a)
}

// setAttempt stores a login. It overrides what takeAttempt has deleted, since browsers apply cookies in order.
func (j *cookieJar) setAttempt(state string, a attempt) {
	j.set(attemptCookie+state, j.seal(attemptCookie+state, a), int(attemptLifetime.Seconds()))
}

// takeAttempt returns and deletes the login that this browser has begun with a state.
func (j *cookieJar) takeAttempt(state string) (a attempt, ok bool) {
	name := attemptCookie + state
	ok = j.open(name, j.values[name], &a)
	if ok {
		j.set(name, "", -1)
	}
	return a, ok
}

// setRefusal stores since when the provider refuses to refresh a session.
func (j *cookieJar) setRefusal(sessionID string, since int64) {
	j.set(refusalCookie, j.seal(refusalCookie+sessionID, since), int(attemptLifetime.Seconds()))
}

// refusal returns what setRefusal has stored for a session, or 0.
func (j *cookieJar) refusal(sessionID string) (since int64) {
	j.open(refusalCookie+sessionID, j.values[refusalCookie], &since)
	return since
}
