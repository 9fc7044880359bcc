package resource

import "time"

// The asker is the part of an Envoy's bootstrap that asks the servers of forward authentication: an internal listener,
// and a cluster that leads to it. Envoy's ext_authz admits a request only for status 200, while such servers answer any
// from 200 to 299, and it cannot escape a URL for a redirect. A script can do both, but in a route it would be compiled
// for each worker at each RDS update, and would admit the request if it failed.
//
// Proxies keep their bootstrap while replicas are upgraded, so what this file names must keep its meaning.
const (
	// Asker is the name of the listener, of the cluster and of their statistics.
	Asker = "fleetgate_asker"

	// The headers of a request to the asker. The server gets none of them.
	AskerCluster = "x-envoy-fleetgate-cluster" // the cluster of the server
	AskerHost    = "x-envoy-fleetgate-host"    // the Host for the server; "-" = the client's
	AskerSignIn  = "x-envoy-fleetgate-sign-in" // precedes the escaped X-Original-URL in a redirect; "-" = none
)

// The asker also relays the checks of ExternalAuth filters, unchanged. When Envoy replaces or removes a cluster, it
// resets the calls that filters have made to it (~AsyncClientImpl), but lets the requests of a router finish. The
// asker's cluster is never replaced, and its router calls the server.
//
// Such a check has one of these values in AskerCluster. No cluster has such a name, so an asker of an earlier release
// refuses the check.
const (
	AskerRelay      = "-"      // the server gets no X-Forwarded-Proto, which the asker's connection manager adds
	AskerRelayProto = "-proto" // the check has an X-Forwarded-Proto for the server

	// AskerServer is the header with the cluster of a relayed check's server.
	AskerServer = "x-envoy-fleetgate-server"
	// AskerTimeout is how long the asker waits for the answer to a relayed check.
	AskerTimeout = 10 * time.Second
)

// OwnListeners is the number of listeners in a bootstrap: the limiter and the asker.
const OwnListeners = 2
