package policytest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// This file has the balancer, the backends and the authorization server for the generator of requests. The libraries
// of Go refuse or repair much of what it sends, so the client and the backend for HTTP/1 work on bytes.

// peers are the servers behind all districts.
type peers struct {
	key       tokenKey
	users     []user
	manifests string
	arrived   sync.Map // *message, by the header x-probe
}

func (p *peers) note(m *message) { p.arrived.Store(strings.Join(m.values("x-probe"), ""), m) }

func startPeers(t *testing.T) *peers {
	p := &peers{key: newTokenKey(t, "k", "RS256")}
	p.users = newUsers(p.key, newTokenKey(t, "k", "RS256"))
	one, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for conn, err := one.Accept(); err == nil; conn, err = one.Accept() {
			go p.serveHTTP1(conn)
		}
	}()
	two, auth := httptest.NewUnstartedServer(http.HandlerFunc(p.serveHTTP2)),
		httptest.NewServer(http.HandlerFunc(authorize))
	two.Config.Protocols = new(http.Protocols)
	two.Config.Protocols.SetUnencryptedHTTP2(true)
	two.Start()
	t.Cleanup(func() { one.Close(); two.Close(); auth.Close() })
	port := func(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }
	const hash = ":{SHA}N8bFe+30MF70EknBeUdgtcuPrRc=\n" // changed
	p.manifests = serviceAt("one", port(one)) + serviceAt("auth", port(auth.Listener)) + startFirewall(t).service +
		strings.Replace(serviceAt("two", port(two.Listener)), "port: 80}", "port: 80, appProtocol: kubernetes.io/h2c}",
			1) +
		textMap("keys", keySet(p.key)) + opaqueSecret("users", "auth", "ann"+hash+"bob"+hash) +
		opaqueSecret("keys", "ann", "key-of-ann", "bob", "key-of-bob")
	// The pools have the same pods, and a picker that tries to forge identities.
	p.manifests += startProcessor(t, pickerMock{changes: forgeries}.pick, true).service("picker") +
		poolWith("one", "picker", "FailClose") + poolPods("one", port(one)) + poolPods("two", port(two.Listener)) +
		strings.Replace(poolWith("two", "picker", "FailOpen"), "spec: {", "spec: {appProtocol: kubernetes.io/h2c, ", 1) +
		startProcessor(t, processMock, false).service("processor") +
		policy("RouteFilter", "processor", "", "externalProcessor: {backendRef: {name: processor, port: 80}, "+
			"request: StreamedBody}")
	return p
}

// publicHost needs no login at the authorization server. No site has that name.
const publicHost = "public.example"

func authorize(w http.ResponseWriter, req *http.Request) {
	// The product sets both headers for a server of forward authentication, and gives neither to any other.
	original, err := url.Parse(req.Header.Get("x-original-url"))
	if err == nil && original.Host == publicHost || req.Header.Get("x-forwarded-host") == publicHost {
		return
	}
	name, _ := strings.CutPrefix(strings.Join(req.Header.Values("x-ticket"), ","), "ticket-of-")
	if !strings.HasPrefix(req.Header.Get("x-ticket"), "ticket-of-") || name != "ann" && name != "bob" {
		w.WriteHeader(http.StatusForbidden)
	}
	for i := 0; serverSays(name) != "" && i < len(identityNames); i++ {
		w.Header().Set(identityNames[i], serverSays(name))
	}
}

// readHead returns the first line of a message of HTTP/1, and its headers.
func readHead(r *bufio.Reader) (first []string, fields []field, err error) {
	for {
		line, err := r.ReadString('\n')
		line = strings.TrimRight(line, "\r\n")
		switch {
		case err != nil || line == "":
			return first, fields, err
		case first == nil:
			first = strings.Split(line, " ")
		default:
			name, value, _ := strings.Cut(line, ":")
			fields = append(fields, field{strings.ToLower(name), strings.TrimSpace(value)})
		}
	}
}

// serveHTTP1 answers without a body. It declines upgrades.
func (p *peers) serveHTTP1(conn net.Conn) {
	defer conn.Close()
	for r := bufio.NewReader(conn); ; {
		first, fields, err := readHead(r)
		if err != nil {
			return
		}
		m := &message{method: first[0], target: first[1], headers: fields}
		m.host = strings.Join(m.values("host"), ",")
		if m.values("upgrade") == nil && m.readBody(r) != nil {
			return
		}
		p.note(m)
		io.WriteString(conn, "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
	}
}

func (m *message) readBody(r *bufio.Reader) error {
	if m.values("transfer-encoding") == nil {
		length, _ := strconv.Atoi(strings.Join(m.values("content-length"), ""))
		body := make([]byte, length)
		_, err := io.ReadFull(r, body)
		m.body = string(body)
		return err
	}
	body, err := io.ReadAll(httputil.NewChunkedReader(r))
	if err == nil {
		m.body = string(body)
		_, _, err = readHead(r)
	}
	return err
}

func (p *peers) serveHTTP2(_ http.ResponseWriter, req *http.Request) {
	m := &message{method: req.Method, host: req.Host, target: req.RequestURI}
	for name, values := range req.Header {
		for _, value := range values {
			m.add(strings.ToLower(name), value)
		}
	}
	if req.Method != http.MethodConnect {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return
		}
		m.body = string(body)
	}
	p.note(m)
}

var balancerAddress = netip.MustParseAddr("127.0.0.1")

// line is how a request gets to Envoy.
type line struct {
	from    netip.Addr // of the socket
	relayed netip.Addr // in the PROXY header; the zero value = there is none
	http2   bool
}

func (l line) String() string {
	return fmt.Sprintf("from %s, PROXY header %s, HTTP/2 %t", l.from, l.relayed, l.http2)
}

// balance returns a request as the balancer of a district passes it on. It writes addresses in any of the usual forms.
func (w *district) balance(d dice, a *attempt) (message, line) {
	m, l := a.message, line{from: a.client, http2: a.http2}
	m.headers = append(slices.Clone(m.headers), field{"x-probe", a.id})
	mapped := func(client netip.Addr) netip.Addr { return oneOf(d, client, netip.AddrFrom16(client.As16())) }
	if w.hops > 0 && !a.direct {
		client := mapped(a.client)
		entry := oneOf(d, client.String(), client.String(), client.String(), netip.AddrPortFrom(client, 50123).String())
		if a.unnamed {
			entry = "unknown"
		}
		m.add("x-forwarded-for", entry+strings.Repeat(", 127.0.0.2", w.hops-1)) // Envoy joins the lines.
		if w.names {
			m.headers = slices.DeleteFunc(m.headers, func(f field) bool { return f.name == addressHeader })
			m.add(addressHeader, map[bool]string{false: client.String(), true: entry}[a.unnamed])
		}
		l.from = balancerAddress
	}
	if w.relays {
		l.from, l.relayed = balancerAddress, mapped(l.from)
	}
	return m, l
}

// wire is an open connection to Envoy.
type wire struct {
	net.Conn
	r      *bufio.Reader
	frames *http2.Framer
	stream uint32
}

func (l line) dial(port int) (*wire, error) {
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(l.from, 0))}
	conn, err := dialer.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return nil, err
	}
	conn.(*net.TCPConn).SetLinger(0) // Many are closed, and their ports must be free again.
	out := &wire{Conn: conn, r: bufio.NewReader(conn), stream: 1}
	if l.relayed.Is4() {
		fmt.Fprintf(conn, "PROXY TCP4 %s 127.0.0.1 50123 80\r\n", l.relayed)
	} else if l.relayed.IsValid() {
		fmt.Fprintf(conn, "PROXY TCP6 %s ::1 50123 80\r\n", l.relayed)
	}
	if l.http2 {
		io.WriteString(conn, http2.ClientPreface)
		out.frames = http2.NewFramer(conn, out.r)
		out.frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		err = out.frames.WriteSettings()
	}
	return out, err
}

// exchange sends a request, and returns the status of the response, 0 = Envoy has refused it without one. open says
// whether the connection can take another request.
func (c *wire) exchange(m message) (status int, open bool, err error) {
	c.SetDeadline(time.Now().Add(patience))
	if c.frames != nil {
		return c.exchangeFrames(m)
	}
	out := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nhost: %s\r\n", m.method, m.target, m.host)
	for _, f := range m.headers {
		out = fmt.Appendf(out, "%s: %s\r\n", f.name, f.value)
	}
	if m.body != "" {
		out = fmt.Appendf(out, "content-length: %d\r\n", len(m.body))
	}
	c.Write(append(out, "\r\n"+m.body...))
	resp, err := http.ReadResponse(c.r, &http.Request{Method: m.method})
	if err != nil {
		return 0, false, err
	}
	if m.values("upgrade") != nil || resp.Close {
		return resp.StatusCode, false, nil
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, true, err
}

func (c *wire) exchangeFrames(m message) (status int, open bool, _ error) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, f := range append([]field{{":method", m.method}, {":scheme", "http"}, {":authority", m.host},
		{":path", m.target}}, m.headers...) {
		encoder.WriteField(hpack.HeaderField{Name: f.name, Value: strings.TrimSpace(f.value), Sensitive: true})
	}
	const frame = 16 << 10
	first := block.Next(frame)
	c.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: c.stream, BlockFragment: first, EndStream: m.body == "",
		EndHeaders: block.Len() == 0})
	for block.Len() > 0 {
		c.frames.WriteContinuation(c.stream, block.Len() <= frame, block.Next(frame))
	}
	if m.body != "" {
		c.frames.WriteData(c.stream, true, []byte(m.body))
	}
	for c.stream += 2; ; {
		f, err := c.frames.ReadFrame()
		if reset, ok := f.(*http2.RSTStreamFrame); ok && reset.StreamID < c.stream-2 {
			continue // Envoy has answered an earlier request before its body.
		}
		switch f := f.(type) {
		case nil:
			return status, false, err
		case *http2.GoAwayFrame, *http2.RSTStreamFrame:
			return status, false, nil
		case *http2.MetaHeadersFrame:
			if status == 0 {
				status, _ = strconv.Atoi(f.PseudoValue("status"))
			}
		}
		if f.Header().StreamID != 0 && f.Header().Flags.Has(http2.FlagDataEndStream) {
			return status, c.stream < 500 && status != http.StatusBadRequest, nil // The window is never opened again.
		}
	}
}
