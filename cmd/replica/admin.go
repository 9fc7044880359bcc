package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// joined reports whether this replica takes part in the group.
func (r *replica) joined() bool {
	select {
	case <-r.ready:
		return true
	default:
		return false
	}
}

// serveAdmin starts the server of the admin port. h handles the requests that pass access control.
func (r *replica) serveAdmin(at net.Listener, h http.Handler) (stop func(), err error) {
	handler, secure, err := r.protectAdmin(h)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: handler, TLSConfig: secure, ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(r.log.Handler(), slog.LevelDebug)}
	if secure != nil { // it limits the TLS handshake too, for which the kubelet's probes wait this long on a slow node
		server.ReadHeaderTimeout = 30 * time.Second
	}
	limitConnections(server)
	go func() {
		if secure == nil {
			_ = server.Serve(at)
		} else {
			_ = server.ServeTLS(at, "", "")
		}
	}()
	return func() { _ = server.Close() }, nil
}

// admin returns the handler of the admin port.
func (r *replica) admin() http.Handler {
	r.metrics.Watch(r.measureReplica, r.measureGroup)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", r.readyz)
	mux.Handle("GET /metrics", r.metrics.Handler())
	mux.HandleFunc("GET /v1/view", r.serveView)
	mux.Handle("GET /v1/history", answer(r, "reading the history", api.ParseHistoryQuery,
		func(ctx context.Context, q api.HistoryQuery) ([]api.Change, error) {
			return history(ctx, r.db, q, r.liveness)
		}))
	mux.Handle("GET /v1/drift", r.caughtUp(answer(r, "comparing the clusters", api.ParseHistoryQuery,
		func(ctx context.Context, q api.HistoryQuery) ([]api.Drift, error) {
			return drift(ctx, r.pipe.Assembled(), q)
		})))
	mux.Handle("GET /v1/explain", r.caughtUp(answer(r, "explaining the request", api.ParseExplainQuery, r.explainRequest)))
	mux.HandleFunc("POST /v1/fleets", r.setFleet)
	mux.HandleFunc("POST /v1/deletions/release", r.postRelease)
	mux.HandleFunc("POST /v1/shards/place", r.postPlace)
	mux.HandleFunc("POST /v1/replicas/drain", r.postDrain)
	mux.HandleFunc("POST /v1/rollback", r.postRollback)
	mux.HandleFunc("POST /v1/upgrade/finish", r.passToLeader(finishCall))
	mux.HandleFunc("GET /v1/keys", r.passToLeader(listKeysCall))
	mux.HandleFunc("POST /v1/keys/rotate", r.passToLeader(rotateKeyCall))
	mux.HandleFunc("POST /v1/backup", r.postBackup())
	mux.HandleFunc("POST /v1/restore", r.postRestore())
	for action := range r.clusterCalls() {
		mux.HandleFunc("POST /v1/clusters/"+action, r.postCluster(action))
	}
	mux.HandleFunc("GET /v1/hash", func(w http.ResponseWriter, _ *http.Request) {
		index, hash := r.db.StateHash()
		respond(w, map[string]any{"index": index, "hash": hash})
	})
	mux.HandleFunc("GET /debug/pprof/", pprof.Index) // go tool pprof reads these
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}

func respond(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

// readyz answers 200 once this replica has a vote and has applied what was committed when it started. A rolling update
// waits for that, so it never takes a second disk down while the first is being replaced. The replica stays ready when
// the group loses its leader: proxies are then served from this replica's disk, and a Service that drops unready
// replicas must not drop all of them at once.
func (r *replica) readyz(w http.ResponseWriter, _ *http.Request) {
	if r.cfg.EdgeOf != "" {
		r.edgeReadyz(w)
		return
	}
	if !r.joined() {
		http.Error(w, "this replica is not a member of the group yet; proxies are served from its disk",
			http.StatusServiceUnavailable)
		return
	}
	if err := r.group.Ready(); err != nil {
		http.Error(w, err.Error()+"; proxies are served from this replica's disk", http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
	if err := r.group.Trouble(); err != nil {
		_, _ = fmt.Fprintln(w, err)
	}
}

// noLeader explains why no change can be accepted.
func (r *replica) noLeader() string {
	why := "this replica is not a member of the group yet"
	if r.joined() {
		why = group.ErrNoLeader.Error()
		if err := r.group.Trouble(); err != nil {
			why = err.Error()
		}
	}
	return "no change can be accepted: " + why +
		"; proxies keep their configuration and are served from this replica's disk"
}

// readJSON decodes the body of a request that changes something. If the body is not JSON, it responds with an error and
// returns false. A web page cannot send this content type to another site without a CORS preflight, which this server
// does not allow.
func readJSON(w http.ResponseWriter, req *http.Request, into any) bool {
	if kind, _, err := mime.ParseMediaType(req.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		http.Error(w, "the request needs Content-Type: application/json", http.StatusUnsupportedMediaType)
		return false
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, req.Body, 1<<20)).Decode(into); err != nil {
		http.Error(w, "decoding the request body: "+err.Error(), http.StatusBadRequest)
		return false
	}
	return true
}

// setFleet sets which proxies count for a Gateway in a directory of manifests; `fleetgate dev` calls it. In a cluster
// every pod can reach this port, so setFleet does not accept fleets that the leader provisions. Web pages cannot call
// it at all: browsers send a CORS preflight before a JSON request, and this server does not allow it.
func (r *replica) setFleet(w http.ResponseWriter, req *http.Request) {
	var f api.FleetRequest
	if !readJSON(w, req, &f) {
		return
	}
	if f.Name == "" || len(f.Name) > 1<<10 { // names of clusters, namespaces and Gateways are much shorter
		http.Error(w, `the body must be {"name": "cluster/namespace/gateway", "proxies": ["..."]}`,
			http.StatusBadRequest)
		return
	}
	cluster, namespace, name := record.SplitName(f.Name)
	if c := r.registry.Get(cluster); c == nil || len(c.Dirs) == 0 {
		http.Error(w,
			fmt.Sprintf("%q is not a Gateway in a directory of manifests: the proxies of other Gateways are "+
				"determined from their pods", f.Name), http.StatusForbidden)
		return
	}
	if !r.joined() {
		http.Error(w, "this replica is not a member of the group yet", http.StatusServiceUnavailable)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), 5*time.Second)
	defer cancel()
	if _, err := r.group.Propose(ctx, store.Command{Fleet: &store.Fleet{Name: f.Name,
		Proxies: f.Proxies}}); err != nil {
		http.Error(w, r.noLeader()+" ("+err.Error()+")", http.StatusServiceUnavailable)
		return
	}
	r.touchFleet(cluster, namespace, name)
	w.WriteHeader(http.StatusNoContent)
}
