//go:build !linux

package xds

import "net"

// newSocket returns c: see socket_linux.go.
func newSocket(c net.Conn) net.Conn { return c }
