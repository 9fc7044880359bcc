package supervisor

import "syscall"

// childAttributes returns the attributes that give a child process its own process group, and make the kernel kill the
// child when its parent ends.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
