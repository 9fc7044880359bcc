// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"runtime"
	"syscall"
)

// kernel describes the kernel on which an Envoy runs. Envoy fails every connection for which it cannot set an option.
type kernel struct {
	linux bool
	// takes reports whether a TCP option can be set. It is for options that only some Linux versions have.
	takes func(name, value int) bool
}

// kernelOf returns the kernel of a bootstrap's Envoy. One that runs elsewhere is assumed to have an old Linux.
func kernelOf(c BootstrapConfig) kernel {
	if !c.SameKernel {
		return kernel{linux: true, takes: func(int, int) bool { return false }}
	}
	return kernel{linux: runtime.GOOS == "linux", takes: kernelTakes}
}

// kernelTakes reports whether this process can set a TCP option.
func kernelTakes(name, value int) bool {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer func() { _ = syscall.Close(socket) }()
	return syscall.SetsockoptInt(socket, syscall.IPPROTO_TCP, name, value) == nil
}
