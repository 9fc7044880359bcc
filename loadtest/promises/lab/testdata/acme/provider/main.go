// SPDX-License-Identifier: Apache-2.0

// Command provider serves zitadel's example of an OpenID provider over HTTPS, with its two users and one client.
package main

import (
	"flag"
	"log"
	"net/http"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
)

func main() {
	issuer := flag.String("issuer", "", "the provider's URL")
	id := flag.String("client", "", "the client's ID")
	secret := flag.String("secret", "", "the client's secret")
	redirect := flag.String("redirect", "", "the client's only redirect URI")
	flag.Parse()
	store := storage.NewStorageWithClients(storage.NewUserStore(*issuer),
		map[string]*storage.Client{*id: storage.WebClient(*id, *secret, *redirect)})
	log.Fatal(http.ListenAndServeTLS(":8443", "/tls/tls.crt", "/tls/tls.key",
		exampleop.SetupServer(*issuer, store, nil, false)))
}
