//go:build !linux

package xds

import "net"

// newSocket returns c unchanged. See socket_linux.go for the optimized version.
func newSocket(c net.Conn) net.Conn { return c }
