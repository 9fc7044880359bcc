package xds

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// rawSocket is a TCP connection that makes its system calls without telling the Go scheduler. The socket is
// non-blocking, but a write takes long enough for the runtime to treat an ordinary system call as blocked, and to hand
// the processor to another thread. That would happen constantly while a change is sent to many proxies. Package net
// still handles deadlines, Close, and waiting for the socket to become ready.
type rawSocket struct {
	net.Conn
	raw         syscall.RawConn
	read, write socketTransfer
}

// socketTransfer is the state of the read or write in progress. It is kept in a field, because a closure would allocate
// on every call.
type socketTransfer struct {
	buf         []byte
	bytesDone   int
	errno       syscall.Errno
	tryTransfer func(fd uintptr) (finished bool)
}

// maxTransferSize limits the bytes per system call, because the garbage collector has to wait for the call to return.
const maxTransferSize = 128 << 10

// newSocket wraps a TCP connection in a cheaper rawSocket, and returns any other connection unchanged. At most one
// goroutine at a time may read from the result, and at most one may write to it.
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
	s.read.tryTransfer, s.write.tryTransfer = s.read.tryRead, s.write.tryWrite
	return s
}

// Read implements net.Conn.
func (s *rawSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.read.buf = b
	n, err := s.read.finish("read", s.raw.Read(s.read.tryTransfer))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *rawSocket) Write(b []byte) (int, error) {
	s.write.buf = b
	return s.write.finish("write", s.raw.Write(s.write.tryTransfer))
}

func (t *socketTransfer) tryRead(fd uintptr) (finished bool) {
	t.doSyscall(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

func (t *socketTransfer) tryWrite(fd uintptr) (finished bool) {
	for t.errno = 0; t.errno == 0 && t.bytesDone < len(t.buf); {
		t.doSyscall(syscall.SYS_WRITE, fd)
	}
	return t.errno != syscall.EAGAIN
}

// doSyscall reads or writes the rest of the buffer, which must not be empty.
func (t *socketTransfer) doSyscall(number, fd uintptr) {
	rest := t.buf[t.bytesDone:]
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		var n uintptr
		n, _, t.errno = syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&rest[0])),
			uintptr(min(len(rest), maxTransferSize)))
		if t.errno == 0 {
			t.bytesDone += int(n)
		}
	}
}

// finish returns the result of a transfer, and resets the transfer. err is the error from waiting for the socket.
func (t *socketTransfer) finish(name string, err error) (int, error) {
	if err == nil && t.errno != 0 {
		err = os.NewSyscallError(name, t.errno)
	}
	n := t.bytesDone
	t.buf, t.bytesDone, t.errno = nil, 0, 0
	return n, err
}
