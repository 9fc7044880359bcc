package kubeclient

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// handled lists every field of a kubeconfig, and how it is treated. A field that a later client-go adds is missing
// here: decide how to treat it, then add it.
var handled = map[string]map[string]string{
	"Cluster": {
		"Server": "taken", "TLSServerName": "taken", "CertificateAuthority": "taken",
		"CertificateAuthorityData": "taken", "DisableCompression": "taken",
		"InsecureSkipTLSVerify": "refused", "ProxyURL": "refused", "LocationOfOrigin": "not read",
		"Extensions": "not read",
	},
	"AuthInfo": {
		"ClientCertificate": "taken", "ClientCertificateData": "taken", "ClientKey": "taken", "ClientKeyData": "taken",
		"Token": "taken", "TokenFile": "taken",
		"Exec": "refused", "AuthProvider": "refused", "Username": "refused", "Password": "refused",
		"Impersonate": "refused", "ImpersonateUID": "refused", "ImpersonateGroups": "refused",
		"ImpersonateUserExtra": "refused", "LocationOfOrigin": "not read", "Extensions": "not read",
	},
}

// TestEveryFieldOfAKubeconfigIsKnown fails if client-go reads a new field, and checks the table against the code.
func TestEveryFieldOfAKubeconfigIsKnown(t *testing.T) {
	for _, of := range []reflect.Type{reflect.TypeFor[clientcmdapi.Cluster](),
		reflect.TypeFor[clientcmdapi.AuthInfo]()} {
		fields := handled[of.Name()]
		if of.NumField() != len(fields) {
			t.Errorf("%s has %d fields, %d are known", of.Name(), of.NumField(), len(fields))
		}
		for i := range of.NumField() {
			name := of.Field(i).Name
			what, known := fields[name]
			if !known {
				t.Errorf("%s.%s is new: decide whether it is taken or refused", of.Name(), name)
				continue
			}
			c, u := &clientcmdapi.Cluster{Server: "https://api.example"}, &clientcmdapi.AuthInfo{}
			plain := restConfig(c, u)
			object := reflect.ValueOf(c).Elem()
			if of.Name() == "AuthInfo" {
				object = reflect.ValueOf(u).Elem()
			}
			fill(t, object.Field(i), name)
			if err := rejectUnsupported(c, u); (err != nil) != (what == "refused") {
				t.Errorf("%s.%s is %s: %v", of.Name(), name, what, err)
			}
			if changed := !reflect.DeepEqual(restConfig(c, u), plain); changed != (what == "taken") {
				t.Errorf("%s.%s is %s, and it changes the connection: %t", of.Name(), name, what, changed)
			}
		}
	}
}

// fill sets a field to some value that is not zero.
func fill(t *testing.T, v reflect.Value, name string) {
	t.Helper()
	switch v.Kind() {
	case reflect.String:
		v.SetString("https://" + name + ".example")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("x"), reflect.Zero(v.Type().Elem()))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	default:
		t.Fatalf("%s is a %s: teach fill about it", name, v.Kind())
	}
}

// TestAHostileKubeconfigRunsNothing: the program that the kubeconfig names would create a file, and the file that it
// names must not be read.
func TestAHostileKubeconfigRunsNothing(t *testing.T) {
	dir := t.TempDir()
	ran, program := filepath.Join(dir, "ran"), filepath.Join(dir, "program")
	if err := os.WriteFile(program, []byte("#!/bin/sh\ntouch "+ran+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]string{
		fmt.Sprintf(
			`{"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": %q, "interactiveMode": "Never"}}`,
			program): "exec",
		fmt.Sprintf(`{"auth-provider": {"name": "gcp", "config": {"cmd-path": %q}}}`,
			program): "auth-provider",
		`{"tokenFile": "/etc/hostname"}`:                              "not in its own directory",
		`{"tokenFile": "../keys/seal.key"}`:                           "not in its own directory",
		`{"token": "t", "as": "system:admin"}`:                        "as",
		`{"username": "u", "password": "p"}`:                          "username",
		`{"token": "t", "as-user-extra": {"scopes": ["everything"]}}`: "as-user-extra",
	} {
		path := filepath.Join(dir, "kubeconfig")
		text := fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
			"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:1"}}], "users": [{"name": "u", "user": %s}]}`, user)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Check(path, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
		client, err := rest.HTTPClientFor(Prepare(File(path, ""), "test"))
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := client.Get(placeholder + "/api"); !errors.Is(err, ErrUnusable) {
			t.Errorf("%s: it was connected to: %v, %v", want, resp, err)
		}
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("a kubeconfig ran a program in the control plane")
	}
}

func TestFilesBesideAKubeconfigAreTaken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := `{"apiVersion": "v1", "kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
		"clusters": [{"name": "c", "cluster": {"server": "https://api.example"}}], "users": [{"name": "u", "user": {"tokenFile": "token"}}]}`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := fromFile(path, "")
	if want := filepath.Join(filepath.Dir(path), "token"); err != nil || c.BearerTokenFile != want {
		t.Errorf("%+v, %v; want token file %s", c, err, want)
	}
	if err := Check(path, ""); err == nil || !strings.Contains(err.Error(), "correct the certificate, key or token") {
		t.Errorf("a token file that is not there: %v", err)
	}
}

func TestOwnAPIServerIsNotAskedToCompress(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if accepted := r.Header.Get("Accept-Encoding"); accepted != "" {
			t.Errorf("the request accepts %q", accepted)
		}
	}))
	defer server.Close()
	ofPod := func() (*rest.Config, error) {
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		return &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{CAData: ca}}, nil
	}
	config := reloading(func() (*rest.Config, error) { return inCluster(ofPod) })
	response, err := (&http.Client{Transport: config.Transport}).Get(config.Host)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
}
