// Package rfc8441 lets the HTTP/2 servers of a test accept WebSockets. Import it for its side effect.
//
// net/http enables the feature only through GODEBUG, which it reads during its own initialization. This package is
// initialized earlier: it imports only os, and Go initializes the packages that are ready in the order of their import
// paths.
package rfc8441

import "os"

func init() {
	if err := os.Setenv("GODEBUG", os.Getenv("GODEBUG")+",http2xconnect=1"); err != nil {
		panic(err)
	}
}
