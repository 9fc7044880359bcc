// Package rfc8441 lets the HTTP/2 servers of a test accept WebSockets. Import it for that effect.
//
// The only switch of net/http is in the environment, which it reads while it is initialized. This package comes first:
// it needs nothing but os, and Go initializes the packages that are ready in the order of their paths.
package rfc8441

import "os"

func init() {
	if err := os.Setenv("GODEBUG", os.Getenv("GODEBUG")+",http2xconnect=1"); err != nil {
		panic(err)
	}
}
