// SPDX-License-Identifier: Apache-2.0

package keycloak

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
)

const (
	tools    = "../../../.cache/keycloak-26.7.3"
	password = "correct horse" // of all users
	// clientSecret is the secret in the manual.
	clientSecret = "the-secret-from-the-provider"
)

// server is a Keycloak on loopback, with a certificate from a private CA.
type server struct {
	t        *testing.T
	dir, url string
	port     int
	client   *http.Client
	process  *devtest.Command
}

func startKeycloak(t *testing.T, cert certs.Pair) *server {
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	s := &server{t: t, dir: t.TempDir(), port: freeport.Take(t), client: &http.Client{Timeout: patience,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	s.url = fmt.Sprint("https://127.0.0.1:", s.port)
	if err := os.CopyFS(s.dir, os.DirFS(tools+"/server")); err != nil {
		t.Fatalf("%v: run make keycloak", err)
	}
	must(t, os.WriteFile(filepath.Join(s.dir, "tls.crt"), cert.PEM, 0o600))
	must(t, os.WriteFile(filepath.Join(s.dir, "tls.key"), cert.KeyPEM, 0o600))
	s.start()
	return s
}

func (s *server) start() {
	java, err := filepath.Abs(tools + "/java/lib/jvm")
	must(s.t, err)
	cmd := exec.Command(filepath.Join(s.dir, "bin/kc.sh"), "start", "--optimized", "--cache=local", "--hostname="+s.url,
		"--http-host=127.0.0.1", fmt.Sprint("--https-port=", s.port), "--https-certificate-file="+s.dir+"/tls.crt",
		"--https-certificate-key-file="+s.dir+"/tls.key")
	cmd.Env = append(os.Environ(), "JAVA_HOME="+java, "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1",
		"KC_BOOTSTRAP_ADMIN_USERNAME=admin", "KC_BOOTSTRAP_ADMIN_PASSWORD="+password)
	s.process = devtest.Start(s.t, cmd, filepath.Join(s.t.TempDir(), "output"))
	s.t.Cleanup(s.stop)
	s.process.Await("Listening on")
	devtest.Until(s.t, "Keycloak is ready", patience, func() bool {
		resp, err := s.client.Get(s.url + "/realms/master")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
}

// stop ends Keycloak, unless it has ended. Killing its script would leave Java running.
func (s *server) stop() {
	s.process.Signal(syscall.SIGTERM)
	s.process.Await("Keycloak stopped")
	s.process.Kill()
}

// read returns the body of a response, which must be a success.
func read(t *testing.T, resp *http.Response, err error) []byte {
	t.Helper()
	must(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= 300 {
		t.Fatalf("%s: %s, %v: %s", resp.Request.URL, resp.Status, err, body)
	}
	return body
}

// admin calls the admin API, as the admin console does. The line is a method and a path below /admin/realms.
func (s *server) admin(line, body string) (answer []byte, createdID string) {
	s.t.Helper()
	resp, err := s.client.PostForm(s.url+"/realms/master/protocol/openid-connect/token", url.Values{
		"grant_type": {"password"}, "client_id": {"admin-cli"}, "username": {"admin"}, "password": {password}})
	var tokens map[string]any
	must(s.t, json.Unmarshal(read(s.t, resp, err), &tokens))
	method, target, _ := strings.Cut(line, " ")
	req, err := http.NewRequest(method, s.url+"/admin/realms"+target, strings.NewReader(body))
	must(s.t, err)
	req.Header = http.Header{"Authorization": {fmt.Sprint("Bearer ", tokens["access_token"])},
		"Content-Type": {"application/json"}}
	resp, err = s.client.Do(req)
	answer = read(s.t, resp, err)
	return answer, path.Base(resp.Header.Get("Location"))
}

// find returns the object of a list in the admin API that has a name, and the object's path.
func (s *server) find(list, name string) (object map[string]any, at string) {
	s.t.Helper()
	body, _ := s.admin("GET "+list, "")
	var all []map[string]any
	must(s.t, json.Unmarshal(body, &all))
	for _, o := range all {
		if o["name"] == name {
			return o, fmt.Sprint(list, "/", o["id"])
		}
	}
	s.t.Fatalf("%s has no %s", list, name)
	return nil, ""
}

// createRealm creates the realm corp with default settings. Only ann is in the group staff, and has the role editor.
func (s *server) createRealm(redirectURI string) (clientID, annsID string) {
	s.admin("POST ", `{"realm": "corp", "enabled": true}`)
	s.admin("POST /corp/groups", `{"name": "staff"}`)
	s.admin("POST /corp/roles", `{"name": "editor"}`)
	const user = `{"username": %q, "email": "%[1]s@example.com", "firstName": "A", "lastName": "B", "enabled": true,
		"credentials": [{"type": "password", "value": %q}], "groups": [%s]}`
	s.admin("POST /corp/users", fmt.Sprintf(user, "bob", password, ""))
	_, annsID = s.admin("POST /corp/users", fmt.Sprintf(user, "ann", password, `"/staff"`))
	role, _ := s.admin("GET /corp/roles/editor", "")
	s.admin("POST /corp/users/"+annsID+"/role-mappings/realm", "["+string(role)+"]")
	_, clientID = s.admin("POST /corp/clients",
		fmt.Sprintf(`{"clientId": "wiki", "secret": %q, "redirectUris": [%q]}`, clientSecret, redirectURI))
	return clientID, annsID
}

// addGroupsMapper adds a Group Membership mapper with the admin console's defaults.
func (s *server) addGroupsMapper(clientID string) {
	s.admin("POST /corp/clients/"+clientID+"/protocol-mappers/models", `{"name": "groups", "protocol": "openid-connect",
		"protocolMapper": "oidc-group-membership-mapper", "config": {"claim.name": "groups", "full.path": "true",
		"id.token.claim": "true", "access.token.claim": "true", "userinfo.token.claim": "true"}}`)
}

// addRolesToIDToken switches on "Add to ID token" in the mapper "realm roles" of the client scope "roles".
func (s *server) addRolesToIDToken() {
	_, scope := s.find("/corp/client-scopes", "roles")
	mapper, at := s.find(scope+"/protocol-mappers/models", "realm roles")
	mapper["config"].(map[string]any)["id.token.claim"] = "true"
	body, err := json.Marshal(mapper)
	must(s.t, err)
	s.admin("PUT "+at, string(body))
}
