// Package agent implements the authorization service that runs beside each Envoy. It performs the checks that Envoy's
// own filters cannot perform, or could perform only with credentials in their configuration. It also keeps state that
// Envoy would reset when routes change.
//
// Envoy reaches the agent over a Unix socket, through the Envoy cluster named by envoy.AgentCluster. The agent fails
// closed: it denies every request that it cannot check.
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

// Cluster is the name of the agent's Envoy cluster, for xds.BootstrapConfig.AgentCluster.
const Cluster = envoy.AgentCluster

// Config configures an Agent.
type Config struct {
	Dir string // the directory for the socket
	Log *slog.Logger
	// Admin is the socket of Envoy's admin interface. If it is empty, the agent reports no traffic to the replicas.
	Admin string
	// AbsentClaims counts the authentications whose token lacks an expected claim. It may be nil.
	AbsentClaims *traffic.AbsentClaims
	// Logins counts the results of OIDC logins and refreshes. It may be nil.
	Logins *traffic.Logins
	// Reconnect is called whenever the leader wants Envoy's clients to reconnect. It may be nil.
	Reconnect func()
	// Loopback allows identity providers to have loopback addresses. It is meant for development on one machine, where
	// no untrusted user writes policies.
	Loopback bool
	Now      func() time.Time // clock for sessions and fetched keys; nil means time.Now
}

// Agent serves one Envoy.
type Agent struct {
	Socket      string // the path for xds.BootstrapConfig.Agent
	Credentials Credentials

	log       *slog.Logger
	checkers  map[string]checker // keyed by envoy.Question.Check
	mux       *http.ServeMux     // serves all requests except gRPC
	server    *http.Server
	providers *identityProviders
	// a temporary directory for Socket, used if a path in Config.Dir would be too long
	tempDir       string
	recentTraffic *traffic.RecentCounter // nil without Config.Admin
	reconnect     func()                 // Config.Reconnect
	// lets Envoy's Lua filter decide without calling the agent; nil if this system does not support it
	fastPath *luaFastPath
}

// registerCredentialCheckers registers the checkers for passwords and API keys.
func (a *Agent) registerCredentialCheckers() {
	a.checkers = map[string]checker{
		credential.CheckBasic:  newBasicAuth().check,
		credential.CheckAPIKey: checkAPIKey,
	}
}

// Start returns an agent that serves until it is closed.
func Start(c Config) (*Agent, error) {
	a := &Agent{log: c.Log, mux: http.NewServeMux(), reconnect: c.Reconnect}
	a.registerCredentialCheckers()
	a.registerIdentityProviderHandlers(c)
	a.checkers[envoy.CheckReport] = newReportModeLogger(c).logAndAllow
	lis, err := a.listen(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("socket of the agent: %w", err)
	}
	if a.fastPath, err = createLuaFastPath(filepath.Dir(a.Socket)); err != nil {
		c.Log.Warn("passwords, API keys and rate limits will cost each request more", "err", err)
	} else {
		a.Credentials.cache = authCache{a.fastPath.memory, map[uint16]authCacheEntry{}}
	}
	if c.Admin != "" {
		a.recentTraffic = traffic.NewRecentCounter(adminTransport(c.Admin), "http://envoy")
		// The Envoys of fleetgate dev have no port for metrics.
		a.mux.Handle("GET /metrics", traffic.Handler(adminTransport(c.Admin), "http://envoy", "",
			a.providers.absentClaims, a.providers.logins))
	}
	a.server = &http.Server{Handler: a.handler(), Protocols: &http.Protocols{}, ReadHeaderTimeout: 10 * time.Second,
		// MaxConcurrentStreams also counts handlers that still run for requests that Envoy has abandoned, and the
		// server closes a connection that has too many of them. So set it very high.
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: 1 << 30},
		ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelWarn)}
	a.server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = a.server.Serve(lis) }()
	return a, nil
}

// Close stops the agent. Envoy then denies the requests that the agent would have to check.
func (a *Agent) Close() error {
	a.Credentials.withAuthCache((*authCache).close)
	return errors.Join(a.server.Close(), a.fastPath.close(), os.RemoveAll(a.tempDir))
}

// maxSocketPathLength is the length of the longest path of a Unix socket on macOS. Linux allows 107 bytes.
const maxSocketPathLength = 103

func (a *Agent) listen(dir string) (_ net.Listener, err error) {
	const name = "agent.sock"
	if a.Socket, err = filepath.Abs(filepath.Join(dir, name)); err != nil {
		return nil, err
	}
	if len(a.Socket) > maxSocketPathLength {
		if a.tempDir, err = os.MkdirTemp("", "fleetgate"); err != nil {
			return nil, err
		}
		a.Socket = filepath.Join(a.tempDir, name)
	}
	_ = os.Remove(a.Socket) // A killed process may have left the socket behind.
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
	authv3.RegisterAuthorizationServer(services, authzServer{agent: a})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			services.ServeHTTP(w, r)
		} else {
			a.mux.ServeHTTP(w, r)
		}
	})
}
