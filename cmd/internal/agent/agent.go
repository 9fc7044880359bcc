// Package agent is the part of the program beside Envoy that Envoy asks about requests. It does what Envoy's own
// filters cannot do, or only with credentials in their configuration, and it keeps state that a change of routes would
// reset.
//
// Envoy reaches it over a Unix socket, as the cluster envoy.AgentCluster. Whatever the agent cannot decide, it denies.
package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/credential"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Cluster is the name for xds.BootstrapConfig.AgentCluster.
const Cluster = envoy.AgentCluster

// Config configures an Agent.
type Config struct {
	Dir string // the directory for the socket
	Log *slog.Logger
	// Admin is the socket of Envoy's admin interface. Without it, the agent tells replicas nothing about traffic.
	Admin string
	// AbsentClaims counts the logins that lack a claim. It may be nil.
	AbsentClaims *traffic.AbsentClaims
	// Loopback lets identity providers have loopback addresses. It is for a single machine, which has no tenants.
	Loopback bool
	Now      func() time.Time // the clock of sessions and of fetched keys; nil = time.Now
}

// Agent serves one Envoy.
type Agent struct {
	Socket      string // the path for xds.BootstrapConfig.Agent
	Credentials Credentials

	log      *slog.Logger
	checkers map[string]checker // by envoy.Question.Check
	pages    *http.ServeMux     // answers all requests but those of gRPC
	server   *http.Server
	tempDir  string          // holds Socket if Config.Dir cannot
	recent   *traffic.Recent // nil without Config.Admin
	shortcut *shortcut       // nil = this system cannot give Envoy one
}

// register lists what the agent serves.
func (a *Agent) register() {
	a.checkers = map[string]checker{
		credential.CheckBasic:  newBasic().check,
		credential.CheckAPIKey: checkAPIKey,
	}
}

// Start returns an agent that serves until it is closed.
func Start(c Config) (*Agent, error) {
	a := &Agent{log: c.Log, pages: http.NewServeMux()}
	a.register()
	a.registerProviders(c)
	a.checkers[envoy.CheckReport] = newReports(c).check
	lis, err := a.listen(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("socket of the agent: %w", err)
	}
	if a.shortcut, err = openShortcut(filepath.Dir(a.Socket)); err != nil {
		c.Log.Warn("passwords, API keys and rate limits will cost each request more", "err", err)
	} else {
		a.Credentials.tickets = tickets{a.shortcut.memory, map[uint16]holder{}}
	}
	if c.Admin != "" {
		a.recent = traffic.NewRecent(adminTransport(c.Admin), "http://envoy")
	}
	a.server = &http.Server{Handler: a.handler(), Protocols: &http.Protocols{}, ReadHeaderTimeout: 10 * time.Second,
		// The server counts the handlers of abandoned requests too, and closes a connection with too many of them.
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: 1 << 30},
		ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelWarn)}
	a.server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = a.server.Serve(lis) }()
	return a, nil
}

// Close stops the agent. Envoy then denies the requests that need it.
func (a *Agent) Close() error {
	a.Credentials.withTickets((*tickets).close)
	return errors.Join(a.server.Close(), a.shortcut.close(), os.RemoveAll(a.tempDir))
}

// maxSocketPath is the length of the longest path of a Unix socket on macOS. Linux allows 107 bytes.
const maxSocketPath = 103

func (a *Agent) listen(dir string) (_ net.Listener, err error) {
	const name = "agent.sock"
	if a.Socket, err = filepath.Abs(filepath.Join(dir, name)); err != nil {
		return nil, err
	}
	if len(a.Socket) > maxSocketPath {
		if a.tempDir, err = os.MkdirTemp("", "fleetgate"); err != nil {
			return nil, err
		}
		a.Socket = filepath.Join(a.tempDir, name)
	}
	_ = os.Remove(a.Socket) // left by a killed process
	lis, err := net.Listen("unix", a.Socket)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(a.tempDir))
	}
	if err := os.Chmod(a.Socket, 0o600); err != nil {
		return nil, errors.Join(err, lis.Close(), os.RemoveAll(a.tempDir))
	}
	return lis, nil
}

func (a *Agent) handler() http.Handler {
	services := grpc.NewServer()
	authv3.RegisterAuthorizationServer(services, authorization{agent: a})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			services.ServeHTTP(w, r)
		} else {
			a.pages.ServeHTTP(w, r)
		}
	})
}
