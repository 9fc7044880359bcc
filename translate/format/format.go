// Package format numbers the formats that replicas store and exchange, so that replicas of two releases can run in one
// Raft group.
//
// A group has one replicated format level. The group writes nothing that a higher level introduced until an operator
// raises the level, which is possible only when all readers support the new level. Until then, the operator can roll
// back to the earlier release.
//
// A field that a level adds to a stored type is omitted while it is empty, and names that level in a tag:
//
//	Compiler int `cbor:",omitempty" level:"2"`
//
// Needs computes the level of a value from these tags, so checking a value with it before a write covers every field.
package format

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"
)

// These are the format levels, each named after a feature that it introduced. deploy/docs/formats.md describes them.
const (
	// Oldest is the level of the releases that predate format levels.
	Oldest = 1
	// Recompiling lets a log entry say that a change comes from a new compiler.
	Recompiling = 2
	// PausingConfigured allows pausing a member cluster even if the replicas' configuration lists that cluster.
	PausingConfigured = 3
	// KeepingWorkloads lets a cluster's registration hold the settings of its edge replicas and voters.
	KeepingWorkloads = 3
	// MissingKinds lets a GatewayClass say which CRDs its cluster lacks.
	MissingKinds = 3
	// Rotating allows key rotation.
	Rotating = 2
	// Resolving lets route records keep their specs. While an earlier version of a route is still served, its
	// references can then be resolved again, and a deleted route can be rolled back.
	Resolving = 3
	// PlatformFields allows the fields of an EnvoyFleet that adapt a fleet to a platform.
	PlatformFields = 3
	// Confirming lets a replica ask the owner of a shard whether the shard's endpoints are up to date.
	Confirming = 3
	// Placeholders allows storing a placeholder for a record that cannot be compiled yet.
	Placeholders = 3
	// PendingEntrances lets a ServiceExport's record say that its east-west Gateway is not ready yet.
	PendingEntrances = 3
	// Terminating lets an endpoints record hold pods that are terminating.
	Terminating = 3
	// OwnHeaders lets routes change the headers that Envoy writes itself, such as Server.
	OwnHeaders = 3
	// Mirroring gives each request mirror its own backend.
	Mirroring = 3
	// IdleAttempts makes the per-try timeout also apply after an interim (1xx) response.
	IdleAttempts = 3
	// SecretAuthorities lets CA certificates come from Secrets.
	SecretAuthorities = 3
	// Policies allows AccessPolicy, TrafficPolicy and RouteFilter, and the settings of listeners in an EnvoyFleet.
	Policies = 4
	// OperatorActions lets the history record what operators do, such as draining a replica.
	OperatorActions = 5
	// RouteMetrics allows Envoy metrics by route and backend.
	RouteMetrics = 5
	// Timing lets the log say when a change was received and when it was proposed.
	Timing = 5
	// NamedAuthHeaders makes ExternalAuth copy only the headers that allowedResponseHeaders names.
	NamedAuthHeaders = 6
	// Servers sets record.Backend.Strict for authorization servers, which drops their hop-by-hop response headers and
	// the hash settings that need a client connection.
	Servers = 6
	// RedirectFirst lets a redirect to HTTPS answer before authentication runs.
	RedirectFirst = 6
	// SharedPorts keeps one namespace from taking a shared port away from other namespaces by choosing another
	// protocol, and limits the address ranges that a namespace can add to the port.
	SharedPorts = 6
	// EarlierListeners removes references from the last good version of a Gateway or a ListenerSet when no
	// ReferenceGrant allows them any more.
	EarlierListeners = 6
	// Claims makes every listener reserve its hostname while the listener is invalid. Also, if the sectionName in a
	// policy or in an access-restricted route matches nothing, every listener or rule that it may have meant fails
	// closed.
	Claims = 6
	// Notices lets the record of a route say which settings have only a limited effect. Older replicas would report a
	// notice as a problem.
	Notices = 6
	// Proven lets a record keep the last version that proxies have accepted, and lets a log entry mark a version as
	// accepted.
	Proven = 7
	// AccessRules allows several issuers, alternative authentication methods, rules and Report mode in an AccessPolicy.
	AccessRules = 8
	// UnverifiedTLS allows TLS to a Service without verifying its certificate.
	UnverifiedTLS = 8
	// ClusterIPs lets proxies connect to the cluster IP of a Service instead of its endpoints.
	ClusterIPs = 8
	// ForwardedHeaders allows the EnvoyFleet fields that configure the headers that describe a client's request.
	ForwardedHeaders = 8
	// SkippedCredentials makes an unusable password or API key deny only the user that it belongs to, instead of all
	// users of the policy.
	SkippedCredentials = 8
	// CarefulCompression disables Zstd for streamed responses, and keeps a response's headers from describing the
	// uncompressed body when the client receives a compressed one.
	CarefulCompression = 8
	// AskingAgain retries an auth check that got no response from the authorization server.
	AskingAgain = 8
	// JoinedLines passes all lines of a repeated header from an authorization server to the backend, instead of only
	// the last.
	JoinedLines = 8
	// SparingLogins skips the error page for a response if authentication needs headers that the page would lose.
	SparingLogins = 8
	// HeadersOfPolicies lets the record of an AccessPolicy say which headers it reads, sets and removes.
	HeadersOfPolicies = 8
	// SplittingByKey lets a rule choose among its weighted backends by a hash key.
	SplittingByKey = 8
	// BackendTraits lets a backend say whether its appProtocol means WebSockets or TLS.
	BackendTraits = 8
	// ChecksOverTLS sends health checks over TLS to the backends of L4 routes that pass TLS through.
	ChecksOverTLS = 8
	// CORSOfAnswers applies CORS to rules that redirect or have a fixed response.
	CORSOfAnswers = 8
	// IgnoredUpgrades lets a listener ignore requests for HTTP upgrades that no policy allows.
	IgnoredUpgrades = 8
	// Draining allows draining a member cluster, which moves traffic away from it.
	Draining = 9
	// GlobalPolicies allows AccessPolicies for all clusters, and the labels of clusters and Gateways that they select.
	GlobalPolicies = 9
	// Overflowing lets an endpoints record count the pods that are not ready, so that other clusters can take their
	// requests.
	Overflowing = 9
	// ClientAddresses makes four changes. A policy's record can say that the policy counts requests by client address.
	// A policy's status can say that a Service hides client addresses. A Gateway with invalid parameters uses the
	// fields that are valid. A change of the trusted ranges drains all connections.
	ClientAddresses = 10
	// Writers lets the leader assign other replicas to write the statuses and run the fleets of member clusters.
	Writers = 10
	// RequestBudgets bounds the work that a namespace's settings add to each request, and the number of times that
	// these settings are duplicated for different hostnames.
	RequestBudgets = 10
	// RequiredClaims lets an AccessPolicy rule deny an OIDC session whose token lacks a claim.
	RequiredClaims = 10
	// Challenges lets a policy with several authentication methods name them all in a 401 response, and try an OIDC
	// session as well as a token.
	Challenges = 10
	// RelayedChecks sends the auth checks of ExternalAuth filters through the forward-auth listener. Proxies with an
	// earlier bootstrap cannot do that.
	RelayedChecks = 10
	// UnloggedQueries keeps query strings that may hold credentials out of logs and spans, whichever filter or route
	// sends the response.
	UnloggedQueries = 10
	// ReportedHeaders lets the record of an AccessPolicy in Report mode list the headers that its authentication would
	// set if it were enforced.
	ReportedHeaders = 10
	// Watermarks lets a write say which state of the Kubernetes objects it was compiled from, so that the shard's next
	// owner need not list the objects again.
	Watermarks = 10
	// Causes lets a problem name its code, cause and field, and lets a rollback name its version and note.
	Causes = 10
	// SettingStates lets a setting say whether it switches its field on or off.
	SettingStates = 10
	// UDPAddresses lets the state of a fleet say which of its addresses take only UDP.
	UDPAddresses = 10
	// AllowedHostnames lets a Gateway say which namespaces may use which hostnames.
	AllowedHostnames = 10
	// HeldEdits lets the leader roll back an edit of a route that is known to fail, until the edit would work.
	HeldEdits = 10
	// RolloutBrakes lets the rollout of a global policy go in waves, and go back if the policy refuses too many
	// requests. Envoys count the requests of each global policy.
	RolloutBrakes = 10
	// FleetExposure allows the EnvoyFleet fields for the Service's name, node ports and source ranges, for pods, and
	// for a header with the client's address.
	FleetExposure = 10
	// GatewayDefaults allows response headers, timeouts and retries in a TrafficPolicy.
	GatewayDefaults = 10
	// UnsentRetries sends a request or a connection to another endpoint if the first endpoint has not received it,
	// whatever the method and the kind of route are.
	UnsentRetries = 10
	// EverydayTraffic names session cookies by what an edit leaves unchanged, admits large datagrams, logs the server
	// names of connections, takes Retry-After from the limits that count a request, and reports what timeouts miss.
	// It also advertises HTTP/3 once for a certificate, and skips settings without an error in the log. It adds ALPN
	// on TLS listeners, wildcards in subjectAltNames, lax session cookies, empty optional tokens, and escapes in lower
	// case in the paths that a policy allows.
	EverydayTraffic = 10
	// Firewall allows the field firewall of an AccessPolicy.
	Firewall = 10
	// NamedRefusals names the check that has refused a request in the access log, and gives a refused user a page with a
	// link to log out.
	NamedRefusals = 10
	// LoginParameters allows extra parameters in the authorization request of an OIDC login.
	LoginParameters = 10
	// Processing adds InferencePools, their exports and external processors.
	Processing = 10
	// LocalTraffic gives the Service of a new fleet externalTrafficPolicy Local, and lets the state of a fleet say so.
	LocalTraffic = 11
	// TenantServers lets a Gateway restrict whose processors and pickers it calls, and refuses a processor that would
	// lose a picker's responses. Routes call both through the front that bounds their responses. The record of an
	// AccessPolicy can say which headers may hold lists.
	TenantServers = 11
	// Failover allows a standby Gateway and the DNS annotations of routes, and lets voters probe applications.
	Failover = 11
	// SafeRetries allows retry.safeMethodsOnly in a TrafficPolicy. Routes also rely on the filters of the connection
	// manager for safe methods and for the fast path.
	SafeRetries = 11
	// DefaultEjection enables outlier detection for HTTP backends, unless a policy configures its own.
	DefaultEjection = 11
	// CloserInspection shows a firewall the client's address and the beginning of a body that claims a binary type,
	// lets its exemptions name arguments, cookies and headers, and keeps Report mode from holding back a stream.
	CloserInspection = 11
	// FirewallTLS makes proxies use TLS for a firewall's port whose appProtocol asks for that.
	FirewallTLS = 11
	// ModelRouting lets a listener choose routes by the model that the body of a request names.
	ModelRouting = 11
	// AnsweredExpect lets an EnvoyFleet make Envoy answer Expect: 100-continue itself.
	AnsweredExpect = 11
	// UnsentLimit lets the listeners of a proxy that starts limit the unsent data in the kernel.
	UnsentLimit = 11
	// KeptReports lets a heartbeat omit its report if the leader already has the same one.
	KeptReports = 11
	// HiddenCredentials hides the credentials that a policy does not forward, both from the matches of other namespaces
	// and from the backends of requests that need no authentication.
	HiddenCredentials = 11
	// ServiceNotices lets the record of a backend say which fields of its Service have no effect.
	ServiceNotices = 12
	// LostChecks lets the record of an AccessPolicy say which checks the policy of a listener or rule removes.
	LostChecks = 12
	// JudgedCertificates lets records hold what is needed to warn about chains and CAs.
	JudgedCertificates = 12
	// RecreatedClusters lets an operator give a member cluster of the configuration a new UID.
	RecreatedClusters = 12
	// ListedNamespaces extends allowed.namespaces to default Gateways, and processorNamespaces to backends by hostname.
	ListedNamespaces = 12
	// SeveralEntrances lets an export name all east-west Gateways of its cluster, among which other clusters balance.
	SeveralEntrances = 12
	// ConnectionBrakes makes Envoys count the connections that a global policy newly refuses during its rollout.
	ConnectionBrakes = 12
	// ForcedDrains lets the entry of a member cluster say that its drain was forced.
	ForcedDrains = 12
	// FleetLabels allows pod.labels and service.labels in an EnvoyFleet.
	FleetLabels = 12
	// ProtectedPaths refuses the other spellings of a protected path that a weaker match would get, and lets a rule say
	// that it answers 500 only because of a mistake.
	ProtectedPaths = 12
	// PodNetworks lets the entry of a member cluster record that its pod network is isolated, and its pod ranges.
	PodNetworks = 12
	// ProbedWebSockets makes proxies probe the endpoints of an imported port for WebSockets, and count no failures.
	ProbedWebSockets = 12
	// HashedFailOver gives the default retry of an import as many attempts to find another endpoint as a rule's retry
	// has.
	HashedFailOver = 12
	// Newest is the highest level that this build supports.
	Newest = 12
)

// Reported converts the level that a replica or proxy has reported into the level that it supports. A replica or proxy
// that reports no level (0) supports Oldest.
func Reported(n int) int { return max(n, Oldest) }

// Parse is like Reported, but for a number in a header or URL.
func Parse(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		return Oldest
	}
	return Reported(n)
}

// Needs returns the level that a reader of v must support: the highest level among the fields that are set.
func Needs(v any) int { return neededLevel(reflect.ValueOf(v)) }

func neededLevel(v reflect.Value) int {
	if !v.IsValid() || Highest(v.Type()) == Oldest {
		return Oldest
	}
	level := Oldest
	switch v.Kind() {
	case reflect.Pointer:
		return neededLevel(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, element := range v.Seq2() {
			level = max(level, neededLevel(element))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				level = max(level, OfField(field), neededLevel(value))
			}
		}
	}
	return level
}

// OfField returns the level that added a field. It panics if the tag is malformed.
func OfField(f reflect.StructField) int {
	tag, ok := f.Tag.Lookup("level")
	if !ok {
		return Oldest
	}
	n, err := strconv.Atoi(tag)
	if err != nil || n < Oldest {
		panic(fmt.Sprintf("field %s has the invalid level %q", f.Name, tag))
	}
	return n
}

var highestLevelCache sync.Map // maps a reflect.Type to its highest level

// Highest returns the highest level that any value of a type can need.
func Highest(t reflect.Type) int {
	if level, ok := highestLevelCache.Load(t); ok {
		return level.(int)
	}
	level := highestLevel(t, map[reflect.Type]bool{})
	highestLevelCache.Store(t, level)
	return level
}

func highestLevel(t reflect.Type, seen map[reflect.Type]bool) int {
	if seen[t] {
		return Oldest
	}
	seen[t] = true
	level := Oldest
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return highestLevel(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			level = max(level, OfField(field), highestLevel(field.Type, seen))
		}
	}
	return level
}
