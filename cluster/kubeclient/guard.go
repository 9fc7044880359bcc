package kubeclient

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/translate/address"
)

const (
	// maxResponse limits the decompressed bytes of all responses that one client reads at the same time, and of each
	// watch. It exceeds the size of a list of all Pods in the largest clusters (5,000 nodes).
	maxResponse = 512 << 20
	maxRefusal  = 64 << 10 // bytes read of an error response
	maxSentence = 1 << 10  // bytes of an error's text that are passed on
)

var (
	errRedirect = errors.New("the API server responds with a redirect: write its own address into the kubeconfig")
	errTooLong  = fmt.Errorf("the API server's responses exceed %d MiB: this one was not read", maxResponse>>20)
)

// guard is a RoundTripper that follows no redirects, limits the size of responses, and passes on only those parts of an
// error that the Kubernetes API defines.
type guard struct {
	next  http.RoundTripper
	limit int64 // in bytes, of all responses that are being read, and of each watch

	reading *atomic.Int64 // bytes of responses that are being read
}

// RoundTrip implements http.RoundTripper.
func (g guard) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := g.next.RoundTrip(r)
	switch {
	case err != nil:
		return nil, shownError(err)
	case resp.StatusCode >= 300 && resp.StatusCode < 400:
		_ = resp.Body.Close()
		return nil, errRedirect
	case resp.StatusCode >= 400:
		defer limitRetryAfter(r.Method, resp.Header)
		return refusal(resp)
	}
	if r.URL.Query().Get("watch") == "true" { // a watch that ends resumes where it stopped
		resp.Body = &bounded{ReadCloser: resp.Body, limit: g.limit, sum: new(atomic.Int64), end: io.EOF}
	} else {
		resp.Body = &bounded{ReadCloser: resp.Body, limit: g.limit, sum: g.reading, end: errTooLong}
	}
	return resp, nil
}

// noAnswer is the error of a request that was not answered in time. It deliberately has no method Timeout: after a
// timeout, client-go retries a watch ten times, which takes two minutes, and then returns an empty watch instead of the
// error.
type noAnswer struct{ error }

func shownError(err error) error {
	if timeout := (net.Error)(nil); errors.As(err, &timeout) && timeout.Timeout() {
		return noAnswer{err}
	}
	return err
}

// Unwrap exposes the cause to errors.Is.
func (e noAnswer) Unwrap() error { return e.error }

// As makes it count as a refused connection, after which reflectors resume a watch. After other errors, they list
// everything.
func (e noAnswer) As(target any) bool {
	number, ok := target.(*syscall.Errno)
	if ok {
		*number = syscall.ECONNREFUSED
	}
	return ok
}

// WrappedRoundTripper lets client-go find the underlying transport.
func (g guard) WrappedRoundTripper() http.RoundTripper { return g.next }

// limitRetryAfter limits how long client-go retries a refused request before it returns the error: by default, it waits
// ten times for as long as the API server asks, which may be hours. Reads are not retried at all, because their callers
// retry with a backoff of their own, which obeys the delay in the Status, and report the reason.
func limitRetryAfter(method string, h http.Header) {
	switch {
	case method == http.MethodGet:
		h.Del("Retry-After")
	case h.Get("Retry-After") != "":
		h.Set("Retry-After", "1")
	}
}

// refusal replaces the body of an error response with a Status whose only text is the API server's message, shortened.
func refusal(resp *http.Response) (*http.Response, error) {
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxRefusal))
	_ = resp.Body.Close()
	if err != nil {
		return nil, fmt.Errorf("reading an error of the API server (%d): %w", resp.StatusCode, err)
	}
	out := metav1.Status{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusFailure,
		Code: int32(resp.StatusCode)}
	if o, _, err := decoder.Decode(raw, nil, nil); err == nil {
		if s, ok := o.(*metav1.Status); ok {
			out.Reason, out.Message, out.Details = s.Reason, SanitizeText(s.Message), details(s.Details)
		}
	}
	// API Priority and Fairness puts its delay only in the header, and callers see only the Status.
	seconds, err := strconv.ParseInt(resp.Header.Get("Retry-After"), 10, 32)
	if err == nil && seconds > 0 && (out.Code == http.StatusTooManyRequests || out.Code >= 500) {
		out.Details = cmp.Or(out.Details, &metav1.StatusDetails{})
		out.Details.RetryAfterSeconds = int32(seconds)
	}
	if out.Message == "" {
		out.Message = fmt.Sprintf("the API server answers %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	if raw, err = json.Marshal(out); err != nil {
		return nil, fmt.Errorf("encoding an error of the API server: %w", err)
	}
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(raw)), int64(len(raw))
	resp.Header.Set("Content-Type", runtime.ContentTypeJSON)
	resp.Header.Del("Content-Length")
	return resp, nil
}

// decoder decodes a Status, the only object that is read from an error response.
var decoder = func() runtime.Decoder {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, schema.GroupVersion{Version: "v1"})
	return serializer.NewCodecFactory(scheme).UniversalDeserializer()
}()

// details keeps the machine-readable parts: the retry delay and the types of causes.
func details(d *metav1.StatusDetails) *metav1.StatusDetails {
	if d == nil {
		return nil
	}
	out := &metav1.StatusDetails{RetryAfterSeconds: d.RetryAfterSeconds}
	for _, c := range d.Causes[:min(len(d.Causes), 10)] {
		out.Causes = append(out.Causes, metav1.StatusCause{Type: c.Type})
	}
	return out
}

// SanitizeText sanitizes foreign text for a status or a log: it returns one short line of printable characters.
func SanitizeText(text string) string {
	if len(text) > 2*maxSentence {
		text = text[:2*maxSentence]
	}
	clean := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return ' '
		}
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, strings.ToValidUTF8(text, ""))
	return Shorten(clean, maxSentence)
}

// bounded ends a body when a sum of bytes, which several bodies may share, reaches a limit.
type bounded struct {
	io.ReadCloser
	limit int64
	sum   *atomic.Int64
	end   error

	own atomic.Int64 // this body's part of sum, until it is closed
}

// Read implements io.Reader.
func (b *bounded) Read(p []byte) (int, error) {
	left := b.limit - b.sum.Load()
	if left <= 0 {
		return 0, b.end
	}
	n, err := b.ReadCloser.Read(p[:min(int64(len(p)), left)])
	if utilnet.IsHTTP2ConnectionLost(err) { // a watch then resumes, instead of listing everything
		err = io.ErrUnexpectedEOF
	}
	b.own.Add(int64(n))
	b.sum.Add(int64(n))
	return n, err
}

// Close implements io.Closer.
func (b *bounded) Close() error {
	b.sum.Add(-b.own.Swap(0))
	return b.ReadCloser.Close()
}

// dialer refuses to connect to reserved addresses, whatever a name resolves to. It allows loopback if the operator
// configured it as the server's address.
func dialer(c *rest.Config) *net.Dialer {
	local := isLocal(c.Host)
	return &net.Dialer{Timeout: RequestTimeout, KeepAlive: 30 * time.Second,
		Control: func(_, to string, _ syscall.RawConn) error {
			at, err := netip.ParseAddrPort(to)
			if err != nil {
				return fmt.Errorf("%q is not an IP address and port: %w", to, err)
			}
			if kind := address.Reserved(at.Addr()); kind != "" && !(kind == address.Loopback && local) {
				return fmt.Errorf("%s is a %s address, which is not allowed for an API server: correct the server in "+
					"the kubeconfig, or its DNS name", at.Addr(), kind)
			}
			return nil
		}}
}

func isLocal(server string) bool {
	u, err := url.Parse(server)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

// sanitizedError is an error whose text is safe to publish. If client-go cannot decode a response, its own error quotes
// the whole response.
type sanitizedError struct{ error }

// Error implements error.
func (c sanitizedError) Error() string {
	for err := c.error; err != nil; err = errors.Unwrap(err) {
		if runtime.IsMissingKind(err) || runtime.IsMissingVersion(err) || runtime.IsNotRegisteredError(err) {
			return "the API server's response is not an object of the Kubernetes API"
		}
	}
	return SanitizeText(c.error.Error())
}

// Unwrap exposes the cause to errors.Is.
func (c sanitizedError) Unwrap() error { return c.error }

// SanitizeError makes the text of an error safe to write into a status.
func SanitizeError(err error) error {
	if err == nil {
		return nil
	}
	return sanitizedError{err}
}

// Shorten truncates a text to a number of bytes, between characters.
func Shorten(text string, size int) string {
	const more = " ..."
	if len(text) <= size {
		return text
	}
	return strings.ToValidUTF8(text[:size-len(more)], "") + more
}
