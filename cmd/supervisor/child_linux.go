package supervisor

import "syscall"

// childAttributes gives a child its own process group, and has the kernel kill it when its parent ends.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
