package agent

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"maps"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"golang.org/x/sync/singleflight"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/credential"
)

// hashWithin is how long a password waits for its turn.
const hashWithin = 5 * time.Second

// basic checks users and passwords.
type basic struct {
	key     []byte // keys the digests of verified passwords, and never leaves this process
	turns   *turns
	flights singleflight.Group // a browser sends many requests at once
	matches func(credential.Hash, string) bool
}

// newBasic leaves half of the cores to Envoy.
func newBasic() *basic {
	return &basic{key: []byte(rand.Text()), turns: newTurns(max(1, runtime.GOMAXPROCS(0)/2)),
		matches: credential.Hash.Matches}
}

// passwords is one version of an htpasswd file.
type passwords struct {
	users credential.Users
	decoy credential.Hash // hashed for unknown users, so that they take as long as known ones
	// verified has the digest of the right password by the text of a hash, if a request has had it.
	verified *sync.Map
}

func parsePasswords(s *secret) (*passwords, error) {
	return parsed(s, func(file []byte) (*passwords, error) {
		users, err := credential.ParseUsers(file)
		if err != nil {
			return nil, err
		}
		current := map[any]bool{}
		for _, hash := range users {
			current[hash.Text] = true
		}
		for hash := range s.verified.Range {
			if !current[hash] {
				s.verified.Delete(hash)
			}
		}
		return &passwords{users, users[slices.Min(slices.Collect(maps.Keys(users)))], s.verified}, nil
	})
}

func (b *basic) check(_ context.Context, r *request) (*authv3.CheckResponse, error) {
	var settings credential.Settings
	if err := json.Unmarshal(r.settings, &settings); err != nil {
		return nil, err
	}
	values := r.headers("authorization")
	user, password, ok := (&http.Request{Header: http.Header{"Authorization": values}}).BasicAuth()
	ok = ok && len(values) == 1 && max(len(user), len(password)) <= credential.MaxLength
	if ok {
		var err error
		if ok, err = b.verify(r.secret, user, password); err != nil {
			return nil, err
		}
	}
	if !ok {
		return deny(typev3.StatusCode_Unauthorized,
			header("www-authenticate", `Basic realm="`+settings.Realm+`", charset="UTF-8"`)), nil
	}
	return r.admit(settings, user, &authv3.OkHttpResponse{HeadersToRemove: []string{"authorization"}}), nil
}

// verify reports whether a user has a password. It hashes the right password only once.
func (b *basic) verify(s *secret, user, password string) (bool, error) {
	file, err := parsePasswords(s)
	if err != nil {
		return false, err
	}
	hash, known := file.users[user]
	if !known {
		hash = file.decoy
	}
	mac := hmac.New(sha256.New, b.key)
	mac.Write([]byte(hash.Text + ":" + password))
	digest := mac.Sum(nil)
	if right, ok := file.verified.Load(hash.Text); ok && hmac.Equal(right.([]byte), digest) && known {
		return true, nil
	}
	right, err, _ := b.flights.Do(s.name+":"+user+":"+string(digest), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.Background(), hashWithin) // other requests share the result
		defer cancel()
		right := false
		err := b.turns.run(ctx, s, func() { right = b.matches(hash, password) })
		if right && known {
			file.verified.Store(hash.Text, digest)
		}
		return right, err
	})
	return right == true && known, err
}

// admit allows the request of a user or client. removal strips the credentials from the request.
func (r *request) admit(s credential.Settings, name string, removal *authv3.OkHttpResponse) *authv3.CheckResponse {
	changes := removal
	if s.Forward {
		changes = &authv3.OkHttpResponse{}
	}
	if r.grant != nil { // Its credentials are in a header.
		r.grant(strings.Join(changes.HeadersToRemove, ""), name)
	}
	if s.Header != "" {
		changes.Headers = append(changes.Headers, header(s.Header, name))
	}
	out := allow(changes)
	out.DynamicMetadata = &structpb.Struct{Fields: map[string]*structpb.Value{s.Policy: structpb.NewStringValue(name)}}
	return out
}
