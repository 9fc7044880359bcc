package translate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestMessagesNameWhatIsWrongWithAPair: in each case, the key and its certificate are both in the Secret.
func TestMessagesNameWhatIsWrongWithAPair(t *testing.T) {
	p, issuer := certificateFor(t, "a.example"), certificateFor(t, "issuer.example")
	der := func(text []byte) []byte { block, _ := pem.Decode(text); return block.Bytes }
	swap := func(text []byte, old, with string) []byte { return bytes.ReplaceAll(text, []byte(old), []byte(with)) }
	encoded := func(text []byte) []byte { return []byte(base64.StdEncoding.EncodeToString(text)) }
	opaque := func(kind string) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte("opaque")}) }
	legacy, err := x509.EncryptPEMBlock(strings.NewReader("0123456789abcdef"), "EC PRIVATE KEY", der(p.key),
		[]byte("x"), x509.PEMCipherAES128)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		cert, key []byte
		want      string
	}{
		"issuer first":     {slices.Concat(issuer.cert, p.cert), p.key, "certificate~2 must~come~first"},
		"swapped":          {p.key, p.cert, "swapped"},
		"second key":       {p.cert, slices.Concat(issuer.key, p.key), "several~keys"},
		"key in tls.crt":   {slices.Concat(p.cert, p.key), nil, "key~is~in~tls.crt"},
		"leaf in tls.key":  {issuer.cert, slices.Concat(p.key, p.cert), "certificate~is~in~tls.key"},
		"encrypted":        {p.cert, opaque("ENCRYPTED PRIVATE KEY"), "tls.key encrypted"},
		"encrypted PKCS#1": {p.cert, pem.EncodeToMemory(legacy), "tls.key encrypted"},
		"a stray end":      {p.cert, slices.Concat([]byte("\n-----END "), p.key), "malformed tls.key"},
		"OpenSSH":          {p.cert, opaque("OPENSSH PRIVATE KEY"), "tls.key OpenSSH"},
		"PKCS#7":           {swap(p.cert, "CERTIFICATE", "PKCS7"), p.key, "tls.crt PKCS#7"},
		"trusted":          {swap(p.cert, "CERTIFICATE", "TRUSTED CERTIFICATE"), p.key, "tls.crt TRUSTED"},
		"DER certificate":  {der(p.cert), p.key, "tls.crt DER"},
		"DER key":          {p.cert, der(p.key), "tls.key DER"},
		"encoded twice":    {encoded(p.cert), encoded(p.key), "tls.crt base64 twice"},
		"key twice":        {p.cert, encoded(p.key), "tls.key base64 twice"},
		"no BEGIN":         {encoded(der(p.cert)), p.key, "tls.crt BEGIN"},
		"one line":         {p.cert, swap(p.key, "\n", " "), "tls.key line"},
		"escaped":          {swap(p.cert, "\n", `\n`), p.key, "tls.crt line"},
		"glued":            {slices.Concat(bytes.TrimSpace(p.cert), issuer.cert), p.key, "tls.crt line"},
		"damaged leaf":     {slices.Concat(swap(p.cert, "\nMI", "\n!"), issuer.cert), p.key, "tls.crt malformed"},
	} {
		c1 := New(testConfig())
		c1.Apply(parseObjects(t, strings.TrimSuffix(strings.Replace(secretOf("s", pair{c.cert, c.key}), "tls.key: }",
			`tls.key: ""}`, 1), "---\n")))
		k := record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindSecret, Name: "s"}
		c1.UpdateReferenced(map[record.Key]bool{k: true})
		var s record.Secret
		if err := record.Unmarshal(c1.Records()[k].Payload, &s); err != nil || s.Problem == nil {
			t.Errorf("%s is accepted (%v)", name, err)
			continue
		}
		holds(t, name, s.Problem.Message, c.want+" !match !"+string(bytes.Split(p.key, []byte("\n"))[2][:16]))
	}
}

// TestRealEnvoyServesUntidyPairs: what the compiler accepts, Envoy accepts too.
func TestRealEnvoyServesUntidyPairs(t *testing.T) {
	p := certificateFor(t, "a.example")
	crlf := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")) }
	pairs := map[string]pair{
		"crlf":       {crlf(p.cert), crlf(p.key)},
		"combined":   {slices.Concat(p.cert, p.key), slices.Concat(p.cert, p.key)},
		"key-first":  {slices.Concat(p.key, p.cert), slices.Concat(p.key, p.cert)},
		"no-newline": {bytes.TrimSpace(p.cert), bytes.TrimSpace(p.key)},
		"attributes": {slices.Concat([]byte("Bag Attributes\n"), p.cert), slices.Concat(
			pem.EncodeToMemory(&pem.Block{Type: "EC PARAMETERS",
				Bytes: []byte("\x06\x08*\x86H\xce=\x03\x01\x07")}), p.key)},
	}
	manifests, listeners := "", ""
	for name, one := range pairs {
		manifests += secretOf(name, one)
		listeners += strings.ReplaceAll(", {name: NAME, port: {port NAME}, protocol: HTTPS, tls: {certificateRefs: "+
			"[{name: NAME}]}}", "NAME", name)
	}
	r := run(t, manifests+strings.TrimSuffix(strings.Replace(httpGateway, "HTTP}]", "HTTP}"+listeners+"]", 1), "---\n"))
	for name := range pairs {
		c := dial(t, "127.0.0.1", r.address(name), p.config(t, tls.VersionTLS13))
		holds(t, name, c.send("GET / HTTP/1.1|Host: a"), "404")
	}
}
