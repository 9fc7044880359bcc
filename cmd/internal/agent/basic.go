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

// hashWaitTimeout is how long a password check may wait for its turn in the passwordHashScheduler.
const hashWaitTimeout = 5 * time.Second

// basicAuth checks HTTP Basic authentication.
type basicAuth struct {
	hmacKey         []byte // HMAC key for the digests of verified passwords; never leaves this process
	scheduler       *passwordHashScheduler
	inFlightChecks  singleflight.Group // merges identical checks, since a browser sends many requests at once
	passwordMatches func(credential.Hash, string) bool
}

// newBasicAuth returns a basicAuth that uses at most half of the cores to hash passwords, leaving the rest to Envoy.
func newBasicAuth() *basicAuth {
	return &basicAuth{hmacKey: []byte(rand.Text()), scheduler: newHashScheduler(max(1, runtime.GOMAXPROCS(0)/2)),
		passwordMatches: credential.Hash.Matches}
}

// passwordFile is one parsed version of an htpasswd file.
type passwordFile struct {
	users     credential.Users
	decoyHash credential.Hash // checked for unknown users, so that response times do not reveal which users exist
	// verifiedPasswords caches successful checks. Its keys are the password hashes as written in the htpasswd file.
	// Each value is an HMAC of the matching password, stored once a request has supplied that password.
	verifiedPasswords *sync.Map
}

// notOf is a password hash, used as a key of verifiedPasswords. Its value is the HMAC of a password that does not
// match.
type notOf string

func parsePasswordFile(s *secretVersion) (*passwordFile, error) {
	return parseOnce(s, func(file []byte) (*passwordFile, error) {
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
		return &passwordFile{users, users[slices.Min(slices.Collect(maps.Keys(users)))], s.verified}, nil
	})
}

func (b *basicAuth) check(_ context.Context, r *authRequest) (*authv3.CheckResponse, error) {
	var settings credential.Settings
	if err := json.Unmarshal(r.settings, &settings); err != nil {
		return nil, err
	}
	values := r.headers("authorization")
	user, password, ok := (&http.Request{Header: http.Header{"Authorization": values}}).BasicAuth()
	ok = ok && len(values) == 1 && max(len(user), len(password)) <= credential.MaxLength
	if ok {
		var err error
		if ok, err = b.verify(r.secret, user, password, settings.Exempt); err != nil {
			return nil, err
		}
	}
	if !ok {
		return challenge(settings, `Basic realm="`+settings.Realm+`", charset="UTF-8"`), nil
	}
	return r.allowAs(settings, user, &authv3.OkHttpResponse{HeadersToRemove: []string{"authorization"}}), nil
}

// verify reports whether password is correct for user. It caches an HMAC of a correct password, so that the slow
// password hash is computed only once. An exempt request may carry the application's own credentials, and must not wait
// for a hash each time. So for such a request, verify does not hide that a user is unknown, and it also caches the last
// wrong password.
func (b *basicAuth) verify(s *secretVersion, user, password string, exempt bool) (bool, error) {
	file, err := parsePasswordFile(s)
	if err != nil {
		return false, err
	}
	hash, known := file.users[user]
	if !known && exempt {
		return false, nil
	} else if !known {
		hash = file.decoyHash
	}
	mac := hmac.New(sha256.New, b.hmacKey)
	mac.Write([]byte(hash.Text + ":" + password))
	digest := mac.Sum(nil)
	if right, ok := file.verifiedPasswords.Load(hash.Text); ok && hmac.Equal(right.([]byte), digest) && known {
		return true, nil
	}
	if wrong, ok := file.verifiedPasswords.Load(notOf(hash.Text)); ok && hmac.Equal(wrong.([]byte), digest) && exempt {
		return false, nil
	}
	right, err, _ := b.inFlightChecks.Do(s.name+":"+user+":"+string(digest), func() (any, error) {
		// Do not use the request's context, because other requests share the result.
		ctx, cancel := context.WithTimeout(context.Background(), hashWaitTimeout)
		defer cancel()
		right := false
		err := b.scheduler.run(ctx, s, func() { right = b.passwordMatches(hash, password) })
		if right && known {
			file.verifiedPasswords.Store(hash.Text, digest)
		} else if err == nil && exempt {
			file.verifiedPasswords.Store(notOf(hash.Text), digest)
		}
		return right, err
	})
	return right == true && known, err
}

// challenge answers a request without valid credentials. An exempt request passes unchanged.
func challenge(s credential.Settings, scheme string) *authv3.CheckResponse {
	if s.Exempt {
		return allow(&authv3.OkHttpResponse{})
	}
	return deny(typev3.StatusCode_Unauthorized, overwriteHeader("www-authenticate", scheme))
}

// allowAs allows a request that has authenticated as the named user or client. The last argument is the mutation that
// strips the credentials from the request. It is applied unless the settings say to forward the credentials to the
// backend.
func (r *authRequest) allowAs(s credential.Settings, name string,
	removal *authv3.OkHttpResponse) *authv3.CheckResponse {
	changes := removal
	if s.Exempt {
		return allow(changes)
	} else if s.Forward {
		changes = &authv3.OkHttpResponse{}
	}
	if r.cacheResult != nil { // Only credentials in a header can be cached.
		r.cacheResult(strings.Join(changes.HeadersToRemove, ""), name)
	}
	if s.Header != "" {
		changes.Headers = append(changes.Headers, overwriteHeader(s.Header, name))
	}
	out := allow(changes)
	out.DynamicMetadata = &structpb.Struct{Fields: map[string]*structpb.Value{s.Policy: structpb.NewStringValue(name)}}
	return out
}
