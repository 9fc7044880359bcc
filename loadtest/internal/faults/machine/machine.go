// SPDX-License-Identifier: Apache-2.0

// Package machine provides hosts, links, disks and processes into which faults can be injected. They exist in network
// and mount namespaces of their own, so nothing else on the computer sees them, and they vanish with this process even
// if it is killed. Each method that injects a fault returns an error unless it has observed the fault's effect.
package machine

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/fleetgate/fleetgate/loadtest/kube/link"
)

// ErrUnsupported means that this computer or this user cannot run a Machine.
var ErrUnsupported = errors.New("injecting faults needs root, loop devices, nftables, seccomp, mkfs.ext4 and fsfreeze")

// Machine is a router that connects hosts, and a private tree of mounts.
type Machine struct {
	disks  string   // directory of the images and their mount points; it is in memory
	mounts *os.File // the mount namespace
	root   string   // the path under which this process sees the mounts
	router *link.Namespace
	serial atomic.Int64 // makes names unique
	closed chan struct{}
}

// New returns a Machine whose disks are mounted below dir.
func New(dir string) (*Machine, error) {
	m := &Machine{disks: filepath.Join(dir, "disks"), closed: make(chan struct{})}
	if err := os.MkdirAll(m.disks, 0o700); err != nil {
		return nil, err
	}
	for _, step := range []func() error{m.holdMounts, m.startRouter, m.tryDisk, m.trySyncs} {
		if err := step(); err != nil {
			m.Close()
			return nil, fmt.Errorf("%w: %w", ErrUnsupported, err)
		}
	}
	return m, nil
}

// Try returns ErrUnsupported if New would.
func Try() error {
	dir, err := os.MkdirTemp("", "machine-")
	if err != nil {
		return err
	}
	m, err := New(dir)
	if err == nil {
		m.Close()
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// holdMounts creates the mount namespace on a thread that lives until Close.
func (m *Machine) holdMounts() error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends here
		done <- m.unshareMounts()
		<-m.closed
	}()
	return <-done
}

func (m *Machine) unshareMounts() (err error) {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("creating a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("making the mount namespace private: %w", err)
	}
	if err := unix.Mount("tmpfs", m.disks, "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mounting memory for disks: %w", err)
	}
	task := fmt.Sprintf("/proc/self/task/%d", unix.Gettid())
	m.root = task + "/root"
	m.mounts, err = os.Open(task + "/ns/mnt")
	return err
}

func (m *Machine) tryDisk() error {
	if _, err := exec.LookPath("fsfreeze"); err != nil {
		return err
	}
	d, err := m.NewDisk()
	if err != nil {
		return err
	}
	return d.Close()
}

// trySyncs installs the filter of watched processes on a thread that ends at once.
func (m *Machine) trySyncs() error {
	return m.within(m.router, func() error {
		end, err := watchSyncs(new(atomic.Pointer[SyncHook]))
		if err == nil {
			end()
		}
		return err
	})
}

// Close releases the namespaces. The kernel removes them, with their links and loop devices, after their last process.
func (m *Machine) Close() {
	if m.mounts != nil {
		_ = m.run("umount", "--recursive", "--lazy", m.disks)
		_ = m.mounts.Close()
	}
	if m.router != nil {
		_ = m.router.Close()
	}
	close(m.closed)
}

// name returns a new name.
func (m *Machine) name(prefix string) string { return fmt.Sprint(prefix, m.serial.Add(1)) }

// within runs f on a thread that sees the mounts, in a network namespace. The thread ends with f.
func (m *Machine) within(network *link.Namespace, f func() error) error {
	return network.Do(func() error {
		if err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Setns(int(m.mounts.Fd()), unix.CLONE_NEWNS)); err != nil {
			return fmt.Errorf("entering the mount namespace: %w", err)
		}
		return f()
	})
}

// run runs a program that sees the mounts.
func (m *Machine) run(args ...string) error {
	if m.router == nil {
		return ErrUnsupported
	}
	return m.within(m.router, func() error {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", args[0], err, bytes.TrimSpace(out))
		}
		return nil
	})
}
