//go:build !linux

package supervisor

import "syscall"

// childAttributes returns the attributes that give a child process its own process group. Unlike on Linux, the child
// keeps running if its parent is killed.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
