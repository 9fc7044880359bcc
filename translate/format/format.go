// Package format numbers the formats that replicas store and exchange, so that two releases can share a group.
//
// A group has one replicated level. It writes nothing that a higher level introduced until an operator raises the
// level, which is possible only when all its readers support it. Until then, the earlier release can be put back.
//
// A field that a level adds to a stored type is omitted while it is empty, and names that level in a tag:
//
//	Compiler int `cbor:",omitempty" level:"2"`
//
// Needs reads these tags, so the check of what may be written cannot forget a field.
package format

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"
)

// The levels. deploy/docs/formats.md describes each.
const (
	// Oldest is the level of releases that know no levels.
	Oldest = 1
	// Recompiling lets the log say that a change comes from a new compiler.
	Recompiling = 2
	// PausingConfigured allows the pause of a member cluster that is in the configuration of the replicas.
	PausingConfigured = 3
	// KeepingWorkloads lets a registration hold the settings of edge replicas and voters.
	KeepingWorkloads = 3
	// MissingKinds lets a GatewayClass say which CRDs its cluster lacks.
	MissingKinds = 3
	// Rotating allows keys to be rotated.
	Rotating = 2
	// Resolving lets routes keep their specs, so that the references of an earlier version are resolved while it is
	// served, and a deleted route can be rolled back.
	Resolving = 3
	// PlatformFields allows the fields of an EnvoyFleet that adapt a fleet to a platform.
	PlatformFields = 3
	// Confirming means that the owners of shards answer whether endpoints are current.
	Confirming = 3
	// Placeholders lets a record stand in for one that cannot be compiled yet.
	Placeholders = 3
	// PendingEntrances lets an export say that its east-west Gateway is not ready yet.
	PendingEntrances = 3
	// Terminating lets an endpoints record hold pods that are terminating.
	Terminating = 3
	// OwnHeaders lets routes change the headers that Envoy writes itself, such as Server.
	OwnHeaders = 3
	// Mirroring gives mirrors backends of their own.
	Mirroring = 3
	// IdleAttempts makes the timeout of an attempt hold after an interim response too.
	IdleAttempts = 3
	// SecretAuthorities lets CA certificates come from Secrets.
	SecretAuthorities = 3
	// Policies allows AccessPolicy, TrafficPolicy and RouteFilter, and the settings of listeners in an EnvoyFleet.
	Policies = 4
	// OperatorActions lets the history record what operators do, such as draining a replica.
	OperatorActions = 5
	// RouteMetrics allows the metrics of Envoy by route and backend.
	RouteMetrics = 5
	// Timing lets the log say when a change was received and when it was proposed.
	Timing = 5
	// NamedAuthHeaders makes ExternalAuth copy only the headers that allowedResponseHeaders names.
	NamedAuthHeaders = 6
	// Servers makes the backends of authorization servers strict: see record.Backend.
	Servers = 6
	// RedirectFirst lets a redirect to HTTPS answer before a login.
	RedirectFirst = 6
	// SharedPorts keeps one tenant from taking a port from the others, and from making it expensive.
	SharedPorts = 6
	// EarlierListeners lets the last good version of a Gateway or a ListenerSet lose what no grant allows any more.
	EarlierListeners = 6
	// Claims makes every listener keep its hostname while it is invalid, and closes what a policy or a protected route
	// may be meant for if its reference to a section is broken.
	Claims = 6
	// Notices lets the record of a route say which settings are limited. Older replicas would report a problem.
	Notices = 6
	// Proven lets a record keep the last version that proxies have accepted, and the log say which that is.
	Proven = 7
	// AccessRules allows several issuers, alternative logins, rules and the mode Report in an AccessPolicy.
	AccessRules = 8
	// UnverifiedTLS allows TLS to a Service without a check of its certificate.
	UnverifiedTLS = 8
	// ClusterIPs lets proxies connect to the cluster IP of a Service instead of its endpoints.
	ClusterIPs = 8
	// ForwardedHeaders allows the fields of an EnvoyFleet about the headers that describe a client's request.
	ForwardedHeaders = 8
	// SkippedCredentials lets an unusable password or API key refuse only its own user.
	SkippedCredentials = 8
	// CarefulCompression keeps Zstd from streams, and headers from describing bytes that a client does not get.
	CarefulCompression = 8
	// AskingAgain repeats a question that an authorization server has not answered.
	AskingAgain = 8
	// JoinedLines gives a backend all lines of a header that it gets from an authorization server.
	JoinedLines = 8
	// SparingLogins leaves a response without an error page if a login needs headers that the page would lose.
	SparingLogins = 8
	// HeadersOfPolicies lets the record of an AccessPolicy say which headers it reads, sets and removes.
	HeadersOfPolicies = 8
	// SplittingByKey lets the weights of a rule divide the keys of a hash.
	SplittingByKey = 8
	// BackendTraits lets a backend say whether its appProtocol means WebSockets or TLS.
	BackendTraits = 8
	// ChecksOverTLS sends health checks over TLS to backends whose TLS a stream passes through.
	ChecksOverTLS = 8
	// CORSOfAnswers applies CORS to rules that redirect or have a fixed response.
	CORSOfAnswers = 8
	// IgnoredUpgrades lets a listener ignore offers of the upgrades that no policy allows.
	IgnoredUpgrades = 8
	// Draining allows the drain of a member cluster.
	Draining = 9
	// GlobalPolicies allows AccessPolicies for all clusters, and the labels of clusters and Gateways that they select.
	GlobalPolicies = 9
	// Overflowing lets an endpoints record count the pods that are not ready, whose requests other clusters take.
	Overflowing = 9
	// ClientAddresses lets a policy say that it counts addresses, and its status that a Service hides them. A Gateway
	// without valid parameters gets their valid fields, and a change of trusted ranges drains all connections.
	ClientAddresses = 10
	// Writers lets the leader name other replicas to write the statuses and run the fleets of member clusters.
	Writers = 10
	// RequestBudgets bounds the work that a namespace's settings cost each request, and their copies for hostnames.
	RequestBudgets = 10
	// RequiredClaims lets a rule refuse a session that lacks a claim.
	RequiredClaims = 10
	// Challenges lets a policy with several ways to enter name them all in a 401, and try a session beside a token.
	Challenges = 10
	// RelayedChecks sends the checks of ExternalAuth filters through the asker, which earlier bootstraps cannot do.
	RelayedChecks = 10
	// UnloggedQueries keeps the queries that may hold credentials out of logs and spans, whoever answers.
	UnloggedQueries = 10
	// ReportedHeaders names the headers that a reporting login would set.
	ReportedHeaders = 10
	// Watermarks lets a write say what it was compiled from, so that the next owner of its shard need not list.
	Watermarks = 10
	// Causes lets a problem name its code, its cause and its field, and a rollback its terms.
	Causes = 10
	// SettingStates lets a setting say whether it switches its field on or off.
	SettingStates = 10
	// Newest is the highest level that this build supports.
	Newest = 10
)

// Reported returns the level of a replica or proxy that reported n. Those that report none support Oldest.
func Reported(n int) int { return max(n, Oldest) }

// Parse is like Reported, for a number in a header or URL.
func Parse(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		return Oldest
	}
	return Reported(n)
}

// Needs returns the level that a reader of v must support: the highest one among the fields that are set.
func Needs(v any) int { return needs(reflect.ValueOf(v)) }

func needs(v reflect.Value) int {
	if !v.IsValid() || Highest(v.Type()) == Oldest {
		return Oldest
	}
	level := Oldest
	switch v.Kind() {
	case reflect.Pointer:
		return needs(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, element := range v.Seq2() {
			level = max(level, needs(element))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				level = max(level, OfField(field), needs(value))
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

var highestOf sync.Map // reflect.Type -> int

// Highest returns the highest level that any value of a type can need.
func Highest(t reflect.Type) int {
	if level, ok := highestOf.Load(t); ok {
		return level.(int)
	}
	level := highest(t, map[reflect.Type]bool{})
	highestOf.Store(t, level)
	return level
}

func highest(t reflect.Type, seen map[reflect.Type]bool) int {
	if seen[t] {
		return Oldest
	}
	seen[t] = true
	level := Oldest
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return highest(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			level = max(level, OfField(field), highest(field.Type, seen))
		}
	}
	return level
}
