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

// SyncHook is called while a process is blocked in fsync or fdatasync, with the file's path as that process sees it.
// The system call fails with the returned errno, or proceeds if the errno is 0.
type SyncHook func(path string) syscall.Errno

// OnSync sets the hook for a process that has InterceptSyncs set. A nil hook removes the current hook.
func (p *Process) OnSync(hook SyncHook) {
	if hook == nil {
		p.hook.Store(nil)
		return
	}
	p.hook.Store(&hook)
}

// seccompNotification is struct seccomp_notif of seccomp_unotify(2).
type seccompNotification struct {
	id         uint64
	pid, flags uint32
	_          [2]uint64 // the system call number, the architecture and the instruction pointer
	args       [6]uint64
}

// seccompResponse is struct seccomp_notif_resp.
type seccompResponse struct {
	id    uint64
	_     int64
	errno int32
	flags uint32
}

// interceptSyncs makes each fsync in a child of the calling thread wait for the hook, until end is called.
func interceptSyncs(hook *atomic.Pointer[SyncHook]) (end func(), err error) {
	const equal = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // load the system call number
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
		var n seccompNotification
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
		if errno != 0 { // A signal has interrupted the system call, which will be restarted.
			continue
		}
		if h := hook.Load(); h == nil {
			sendSeccompResponse(fd, n.id, 0)
		} else {
			path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", n.pid, n.args[0]))
			hooks.Go(func() { sendSeccompResponse(fd, n.id, (*h)(path)) })
		}
	}
	hooks.Wait()
	_ = unix.Close(int(fd))
}

func sendSeccompResponse(fd uintptr, id uint64, errno syscall.Errno) {
	r := seccompResponse{id: id, errno: -int32(errno)}
	if errno == 0 {
		r.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	}
	for { // Retry only on EINTR. The ioctl also fails if the process is no longer waiting.
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
		if errno != unix.EINTR {
			return
		}
	}
}
