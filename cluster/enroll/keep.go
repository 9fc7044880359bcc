package enroll

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// Names of the files in a generation, and of the link to the current generation.
const (
	certName  = "proxy.crt"
	keyName   = "proxy.key"
	trustName = "trust.pem"
	current   = "current"
)

// Renewer keeps a valid certificate for a pod in a directory. For each renewal it writes the three files into a new
// directory, and then replaces the link `current` by rename. So a process that reads through the link gets files that
// belong together, and one that watches the directory sees a single change.
type Renewer struct {
	Client *Client
	Dir    string
	Log    *slog.Logger
	Now    func() time.Time
	// Poll is how often Run checks whether to renew, and the maximum backoff after a failure.
	Poll time.Duration
}

// CertFile returns the path of the current certificate.
func (k *Renewer) CertFile() string { return filepath.Join(k.Dir, current, certName) }

// KeyFile returns the path of the certificate's key.
func (k *Renewer) KeyFile() string { return filepath.Join(k.Dir, current, keyName) }

// TrustFile returns the path of the authorities to trust.
func (k *Renewer) TrustFile() string { return filepath.Join(k.Dir, current, trustName) }

// Start returns once there is a valid certificate: at once if the directory holds one, else as soon as a replica has
// issued one.
func (k *Renewer) Start(ctx context.Context) error {
	if err := os.MkdirAll(k.Dir, 0o700); err != nil {
		return fmt.Errorf("creating the certificate directory: %w", err)
	}
	have, err := k.load()
	if err == nil {
		k.Log.Info("the certificate from an earlier start is still valid", "until", have.Leaf.NotAfter)
		if k.trustChanged() { // or its file is empty, as after a crash of the node: Envoy starts with these files
			return k.restore()
		}
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		k.Log.Info("requesting a new certificate", "reason", err)
	}
	return k.get(ctx, nil)
}

// get retries until it has a new certificate. It presents the one to renew only while that is valid: a replica rejects
// the handshake of a client whose certificate has expired, or was not signed by the replica's authority, whereas a
// token needs no certificate.
func (k *Renewer) get(ctx context.Context, have *tls.Certificate) error {
	backoff := retry.Backoff{First: time.Second / 4, Longest: k.Poll}
	for {
		if have != nil && (k.expired(have.Leaf) || k.untrusted(have.Leaf)) {
			have = nil
		}
		cert, key, err := k.Client.Get(ctx, have)
		if err == nil && (have == nil || outlasts(cert, key, have)) {
			err = k.store(cert, key)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		pause := backoff.Next()
		k.Log.Warn("getting a new certificate failed, retrying", "in", pause, "err", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

// Run keeps the certificate valid until ctx ends. It renews it after about half of its life, when its authority is
// being rotated, or when that is no longer trusted, as after a reinstallation of Fleetgate. It also stores the trusted
// authorities again when their file changes.
func (k *Renewer) Run(ctx context.Context) {
	tick := time.NewTicker(k.Poll)
	defer tick.Stop()
	share := 0.4 + 0.2*rand.Float64() // proxies that started together do not renew together
	for {
		have, err := k.load()
		switch {
		case err != nil:
			k.Log.Warn("the certificate is no longer usable", "err", err)
			err = k.get(ctx, nil)
		case k.untrusted(have.Leaf):
			k.Log.Info("the authority of the certificate has been replaced")
			err = k.get(ctx, nil)
		case k.superseded(have.Leaf):
			k.Log.Info("the authority of the certificate is being rotated")
			err = k.get(ctx, have)
		case k.trustChanged():
			err = k.restore()
		case k.Now().After(due(have.Leaf, share)):
			err = k.get(ctx, have)
		}
		if err != nil && ctx.Err() == nil {
			k.Log.Warn("the certificate could not be stored", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// outlasts reports whether a renewal has extended the certificate. Close to MaxRenewal, a renewal without a token
// review does not extend it.
func outlasts(cert, key []byte, have *tls.Certificate) bool {
	next, err := tls.X509KeyPair(cert, key)
	return err == nil && next.Leaf.NotAfter.After(have.Leaf.NotAfter)
}

// due returns when to renew a certificate. It counts back from the end, because a renewal keeps the start.
func due(leaf *x509.Certificate, share float64) time.Time {
	life := min(Life, leaf.NotAfter.Sub(leaf.NotBefore))
	return leaf.NotAfter.Add(-time.Duration((1 - share) * float64(life)))
}

// load returns the current certificate, or an error if there is none or it has expired.
func (k *Renewer) load() (*tls.Certificate, error) {
	cert, err := tls.LoadX509KeyPair(k.CertFile(), k.KeyFile())
	if err != nil {
		return nil, fmt.Errorf("reading the certificate: %w", err)
	}
	if cert.Leaf == nil {
		if cert.Leaf, err = x509.ParseCertificate(cert.Certificate[0]); err != nil {
			return nil, fmt.Errorf("reading the certificate: %w", err)
		}
	}
	if k.expired(cert.Leaf) {
		return nil, fmt.Errorf("the certificate expired at %s", cert.Leaf.NotAfter)
	}
	return &cert, nil
}

func (k *Renewer) expired(leaf *x509.Certificate) bool { return !k.Now().Before(leaf.NotAfter) }

// readTrust reads the authorities that the pod trusts. Envoy gets only their Bundle, because it rejects a file with a
// damaged block.
func (k *Renewer) readTrust() (pemfile.File, error) {
	text, err := os.ReadFile(k.Client.Authority)
	return pemfile.Read(text), err
}

// untrusted reports whether none of the trusted authorities has signed a certificate, so that replicas reject it.
func (k *Renewer) untrusted(leaf *x509.Certificate) bool {
	trusted, err := k.readTrust()
	if err != nil {
		return false // unknown: the authority's file cannot be read
	}
	return !slices.ContainsFunc(trusted.Certificates,
		func(ca *x509.Certificate) bool { return leaf.CheckSignatureFrom(ca) == nil })
}

// superseded reports whether the pod trusts a successor of the authority that has signed a certificate.
func (k *Renewer) superseded(leaf *x509.Certificate) bool {
	all, err := k.Client.authorities()
	return err == nil && pki.Superseded(leaf, all)
}

func (k *Renewer) trustChanged() bool {
	want, err := k.readTrust()
	have, err2 := os.ReadFile(k.TrustFile())
	return errors.Join(err, err2) == nil && !bytes.Equal(want.Bundle(), have)
}

// restore stores the current certificate again, together with the current authorities to trust.
func (k *Renewer) restore() error {
	cert, err := os.ReadFile(k.CertFile())
	if err != nil {
		return err
	}
	key, err := os.ReadFile(k.KeyFile())
	if err != nil {
		return err
	}
	return k.store(cert, key)
}

// store writes a new generation, and makes it the current one.
func (k *Renewer) store(cert, key []byte) error {
	trust, err := k.readTrust()
	if err != nil {
		return fmt.Errorf("reading the control plane's CA certificate: %w", err)
	}
	dir, err := os.MkdirTemp(k.Dir, "generation-")
	if err != nil {
		return fmt.Errorf("storing the certificate: %w", err)
	}
	for name, content := range map[string][]byte{certName: cert, keyName: key, trustName: trust.Bundle()} {
		if err := atomicfile.Write(filepath.Join(dir, name), content, 0o600); err != nil {
			return fmt.Errorf("storing the certificate: %w", err)
		}
	}
	before, _ := os.Readlink(filepath.Join(k.Dir, current))
	if err := atomicfile.Symlink(filepath.Base(dir), filepath.Join(k.Dir, current)); err != nil {
		return fmt.Errorf("storing the certificate: %w", err)
	}
	k.sweep(filepath.Base(dir), before)
	return nil
}

// sweep removes all generations except the current one and the one before it, which a process may still be reading.
func (k *Renewer) sweep(keep ...string) {
	all, _ := filepath.Glob(filepath.Join(k.Dir, "generation-*"))
	for _, dir := range all {
		if base := filepath.Base(dir); base != keep[0] && base != keep[1] {
			_ = os.RemoveAll(dir)
		}
	}
}
