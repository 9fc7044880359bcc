package credential

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// Hashes of the password wonderland, from libxcrypt and OpenSSL.
const (
	bcryptRest = "$05$abcdefghijklmnopqrstuuA0vov2GDneHB3.8.cv9UF9g.RdvScIW"
	apr1       = "$apr1$saltsalt$WoESZIlCyPaOHxFHP.vy51"
	sha1       = "{SHA}tiY7sUhYKUwI5L3866kDY+ENcrQ="
	sha256Rest = "saltsalt$IeaomH1t0t79ShF5t59ZywXLL/dm2jA/3vpoR6EMo74"
)

func TestHashes(t *testing.T) {
	for _, hash := range []string{"$2y" + bcryptRest, "$2a" + bcryptRest, "$2b" + bcryptRest, apr1, sha1,
		"{SSHA}RFMKYeWLidwCuUudsQKImRUtrq1zYWx0", "$1$saltsalt$rMIqYVCXYNdPxX2s/bKpR0", "$5$" + sha256Rest,
		"$5$rounds=5000$" + sha256Rest,
		"$6$rounds=1000$saltsalt$pQWBrsgA00L1zt0NV83o5Uy3u2ESn9flfn/e0RE60Qd3XQ98aH6gvroXwANv1Mme759YpleQlaVoQ6O/meimK1",
	} {
		users, err := ParseUsers([]byte("alice:" + hash))
		if err != nil {
			t.Fatalf("%s: %v", hash, err)
		}
		for _, password := range []string{"wonderland", "wonderlanD", "wonderland ", "", hash,
			strings.Repeat("x", 999)} {
			if got := users["alice"].Matches(password); got != (password == "wonderland") {
				t.Errorf("%s with %q: %t", hash, password, got)
			}
		}
	}
}

func TestFilesAsPeopleHaveThem(t *testing.T) {
	const plain = "alice:" + apr1 + "\nzoë:" + sha1
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain + "\r\n")
	for name, file := range map[string]string{
		"CRLF":       strings.ReplaceAll(plain+"\n", "\n", "\r\n"),
		"CR":         strings.ReplaceAll(plain, "\n", "\r"),
		"BOM":        "\uFEFF" + strings.ReplaceAll(plain, "\n", "\n\uFEFF"),
		"UTF-16":     utf16,
		"comments":   "# staff \xe4\n\n  zoë:" + sha1 + ":Zoë: sales\n\t\nalice : " + apr1 + " \n\n",
		"duplicates": plain + "\nalice:" + sha1,
	} {
		if users, err := ParseUsers([]byte(file)); err != nil || string(users.Bytes()) != plain {
			t.Errorf("%s: %q, %v", name, users.Bytes(), err)
		}
	}
}

func TestBadFilesAreNamedButNotQuoted(t *testing.T) {
	var many strings.Builder
	for i := range MaxEntries {
		fmt.Fprintf(&many, "hunter%d:%s\n", i, sha1)
	}
	for line, want := range map[string]string{
		"hunter2":               "line 3 is not USER:HASH",
		":" + sha1:              "line 3 is not USER:HASH",
		"hunter:hunter2":        "line 3 has no complete hash",
		"hunter:":               "line 3 has no complete hash",
		"hunter:rqXexS6ZhobKA":  "line 3 has no complete hash",
		"hunter:" + apr1[:30]:   "line 3 has no complete hash",
		"hunter:$$apr1$$hunter": "line 3 has $$",
		"hunter\xe4:" + sha1:    "line 3 has a name that is no printable text",
		"hunter\x1b:" + sha1:    "line 3 has a name that is no printable text",

		"hunter:$2y$13" + bcryptRest[3:]:                      "line 3 has a bcrypt cost that is not from 4 to 12",
		"hunter:$5$rounds=99999999999999999999$" + sha256Rest: "line 3 has a number of rounds",
		strings.Repeat("hunter", 50) + ":" + sha1:             "line 3 has a name of more than 255 bytes",

		many.String():                     "it has 5001 users",
		strings.Repeat("#", maxFileBytes): "the limit is 524288",
	} {
		_, err := ParseUsers([]byte("# staff\r\nalice:" + sha1 + "\r\n" + line))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%.60q: want %s, got %v", line, want, err)
		}
	}
	if _, err := ParseUsers([]byte("# nobody\n")); err == nil {
		t.Error("a file without users is accepted")
	}
}

func TestKeys(t *testing.T) {
	keys, err := HashKeys(map[string][]byte{"app": []byte("hunter1\n"), "job": []byte("\uFEFFhunter2\r\n")})
	if err != nil || bytes.Contains(keys.Bytes(), []byte("hunter")) {
		t.Fatalf("%s, %v", keys.Bytes(), err)
	}
	if keys, err = ParseKeys(keys.Bytes()); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{"hunter1": "app", "hunter2": "job", "": "", hashKey("hunter1"): ""} {
		if got := keys.Client(key); got != want {
			t.Errorf("%q belongs to %q", key, got)
		}
	}
	for key, want := range map[string]string{"\n": "job is empty", "hunter1": "app and job have the same key",
		"hunter\nhunter": "job is not one word", strings.Repeat("hunter", 200): "more than 1024 bytes"} {
		_, err := HashKeys(map[string][]byte{"app": []byte("hunter1"), "job": []byte(key)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%.20q: want %s, got %v", key, want, err)
		}
	}
}
