//go:build !linux

package supervisor

import "syscall"

// childAttributes gives a child its own process group. Unlike on Linux, it keeps running if its parent is killed.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
