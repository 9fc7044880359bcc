package envoy

import (
	"encoding/base64"
	"encoding/json"
	"fmt"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
)

// AgentCluster is the static cluster that leads to the agent, the program beside Envoy. It speaks HTTP/2.
const AgentCluster = "fleetgate_agent"

// QuestionHeader is the gRPC metadata key that holds a Question. The context extensions of ext_authz cannot carry it:
// ext_authz reads them from its per-route configuration, and in a filter slot that configuration belongs to the
// enclosing composite filter.
const QuestionHeader = "fleetgate-question"

// Question describes the auth check that the agent runs for each request. It contains nothing secret.
type Question struct {
	Check       string          `json:"check"`                 // the name of one of the agent's checkers
	Credentials string          `json:"credentials,omitempty"` // the name of a secret in SDS
	Settings    json.RawMessage `json:"settings,omitempty"`    // the type of the settings depends on Check
	// Shortcut is a key in the dynamic metadata namespace resource.ShortcutNamespace. The Lua filter that caches auth
	// results may store a cache entry for the agent's response under that key. Shortcut is empty if the check's results
	// are not cached.
	Shortcut string `json:"shortcut,omitempty"`
}

// AskAgent returns an ext_authz filter that lets a request pass if the agent allows it. The filter pauses the request.
// If the agent does not answer, Envoy responds with 503. The agent sees only the method, the host, the path and the
// named headers.
func AskAgent(q Question, headers ...string) (*authzv3.ExtAuthz, error) {
	text, err := json.Marshal(q)
	if err != nil {
		return nil, fmt.Errorf("envoy: auth check for the agent: %w", err)
	}
	// The value is in base64, because Envoy would expand a % in it.
	question := &corev3.HeaderValue{Key: QuestionHeader, Value: base64.RawURLEncoding.EncodeToString(text)}
	return &authzv3.ExtAuthz{
		TransportApiVersion: corev3.ApiVersion_V3,
		StatusOnError:       &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		AllowedHeaders:      anyOf(append([]string{":path"}, headers...)), // an empty list means all headers
		// otherwise Envoy replaces invalid UTF-8 in header values
		EncodeRawHeaders: true,
		Services: &authzv3.ExtAuthz_GrpcService{GrpcService: &corev3.GrpcService{
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{
				EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: AgentCluster}},
			Timeout:         durationpb.New(authorizationTimeout),
			InitialMetadata: []*corev3.HeaderValue{question},
		}},
	}, nil
}

// ParseQuestion reads the value of QuestionHeader.
func ParseQuestion(header string) (q Question, _ error) {
	text, err := base64.RawURLEncoding.DecodeString(header)
	if err == nil {
		err = json.Unmarshal(text, &q)
	}
	return q, err
}
