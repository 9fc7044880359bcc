// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SyncHook is called while a process waits in fsync or fdatasync, with the file's path as the process sees it. The call
// fails with the returned error, or takes place if that is 0.
type SyncHook func(path string) syscall.Errno

// OnSync sets the hook of a process that is Watched; nil removes it.
func (p *Process) OnSync(hook SyncHook) {
	if hook == nil {
		p.hook.Store(nil)
		return
	}
	p.hook.Store(&hook)
}

// notification is struct seccomp_notif of seccomp_unotify(2).
type notification struct {
	id         uint64
	pid, flags uint32
	_          [2]uint64 // the number of the call, the architecture and the instruction pointer
	args       [6]uint64
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     int64
	errno int32
	flags uint32
}

// watchSyncs makes the children of the calling thread wait for the hook in each fsync, until end is called.
func watchSyncs(hook *atomic.Pointer[SyncHook]) (end func(), err error) {
	const equal = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: equal, K: unix.SYS_FSYNC, Jt: 2},
		{Code: equal, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("watching calls of fsync: %w", errno)
	}
	var ended atomic.Bool
	go answerSyncs(fd, hook, &ended)
	return func() { ended.Store(true) }, nil
}

func answerSyncs(fd uintptr, hook *atomic.Pointer[SyncHook], ended *atomic.Bool) {
	var hooks sync.WaitGroup
	for !ended.Load() {
		ready := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, 1000); err != nil || ready[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var n notification
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
		if errno != 0 { // a signal has interrupted the call, which is then repeated
			continue
		}
		if h := hook.Load(); h == nil {
			answer(fd, n.id, 0)
		} else {
			path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", n.pid, n.args[0]))
			hooks.Go(func() { answer(fd, n.id, (*h)(path)) })
		}
	}
	hooks.Wait()
	_ = unix.Close(int(fd))
}

func answer(fd uintptr, id uint64, errno syscall.Errno) {
	r := response{id: id, errno: -int32(errno)}
	if errno == 0 {
		r.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	}
	for { // it fails if the process no longer waits
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
		if errno != unix.EINTR {
			return
		}
	}
}
