package xds

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func socketPair(t *testing.T) (ours, theirs net.Conn) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	theirs, err = net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := lis.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = accepted.Close(), theirs.Close() })
	return newSocket(accepted), theirs
}

// TestSocketEchoes sends more than the buffers of the kernel hold, in both directions at once.
func TestSocketEchoes(t *testing.T) {
	ours, theirs := socketPair(t)
	go func() { _, _ = io.Copy(theirs, io.LimitReader(theirs, 21<<20)); theirs.Close() }()
	sent := bytes.Repeat([]byte("0123456"), 3<<20)
	written := make(chan int, 1)
	go func() { n, _ := ours.Write(sent); written <- n }()
	got, err := io.ReadAll(ours)
	if n := <-written; err != nil || n != len(sent) || !bytes.Equal(got, sent) {
		t.Errorf("wrote %d and read %d of %d bytes, or other ones: %v", n, len(got), len(sent), err)
	}
}

func TestSocketFails(t *testing.T) {
	one := make([]byte, 1)
	t.Run("after a deadline, until it is lifted", func(t *testing.T) {
		ours, theirs := socketPair(t)
		ours.SetDeadline(time.Now().Add(time.Millisecond))
		var timeout net.Error
		if _, err := ours.Read(one); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Errorf("read: %v", err)
		}
		if _, err := ours.Write(one); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("write: %v", err)
		}
		ours.SetDeadline(time.Time{})
		theirs.Write(one)
		if n, err := ours.Read(one); n != 1 || err != nil {
			t.Errorf("read %d bytes: %v", n, err)
		}
	})
	t.Run("when it is closed during a write", func(t *testing.T) {
		ours, theirs := socketPair(t)
		go func() { theirs.Read(one); ours.Close() }()
		if n, err := ours.Write(make([]byte, 64<<20)); n == 0 || !errors.Is(err, net.ErrClosed) {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	})
	t.Run("when the peer resets it", func(t *testing.T) {
		ours, theirs := socketPair(t)
		theirs.(*net.TCPConn).SetLinger(0)
		theirs.Close()
		if _, err := ours.Read(one); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("read: %v", err)
		}
		if _, err := ours.Write(one); err == nil {
			t.Error("a write succeeded")
		}
	})
}
