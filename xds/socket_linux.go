package xds

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// rawSocket is a TCP connection that makes its system calls without telling the scheduler. They cannot block, but a
// write lasts long enough for the runtime to assume so, and to hand the processor to another thread. When a change is
// sent to many proxies, that would happen all the time. Deadlines, Close and waiting are still left to package net.
type rawSocket struct {
	net.Conn
	raw         syscall.RawConn
	read, write transfer
}

// transfer is the state of the read or write in progress. A field, unlike a closure, needs no allocation for each.
type transfer struct {
	buf   []byte
	done  int
	errno syscall.Errno
	try   func(fd uintptr) (finished bool)
}

// maxTransfer limits the bytes of one system call, since garbage collections have to wait for it.
const maxTransfer = 128 << 10

// newSocket returns c, in a form that costs less if it is a TCP connection. One goroutine at a time may read from the
// result, and one may write to it.
func newSocket(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	s := &rawSocket{Conn: c, raw: raw}
	s.read.try, s.write.try = s.read.tryRead, s.write.tryWrite
	return s
}

// Read implements net.Conn.
func (s *rawSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.read.buf = b
	n, err := s.read.end("read", s.raw.Read(s.read.try))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *rawSocket) Write(b []byte) (int, error) {
	s.write.buf = b
	return s.write.end("write", s.raw.Write(s.write.try))
}

func (t *transfer) tryRead(fd uintptr) (finished bool) {
	t.call(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) tryWrite(fd uintptr) (finished bool) {
	for t.errno = 0; t.errno == 0 && t.done < len(t.buf); {
		t.call(syscall.SYS_WRITE, fd)
	}
	return t.errno != syscall.EAGAIN
}

// call makes a system call with the rest of the buffer, which must not be empty.
func (t *transfer) call(number, fd uintptr) {
	rest := t.buf[t.done:]
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		var n uintptr
		n, _, t.errno = syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&rest[0])),
			uintptr(min(len(rest), maxTransfer)))
		if t.errno == 0 {
			t.done += int(n)
		}
	}
}

// end returns the result of a transfer, given the error of waiting for the socket, and resets it.
func (t *transfer) end(name string, err error) (int, error) {
	if err == nil && t.errno != 0 {
		err = os.NewSyscallError(name, t.errno)
	}
	n := t.done
	t.buf, t.done, t.errno = nil, 0, 0
	return n, err
}
