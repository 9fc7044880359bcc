// SPDX-License-Identifier: Apache-2.0

// Package machine provides hosts, links, disks and processes into which faults can be injected. They live in private
// network and mount namespaces, so nothing else on the computer sees them, and they disappear with this process even if
// it is killed. Each method that injects a fault returns an error unless it has observed the fault's effect.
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

// Machine is an isolated environment with a router that connects its hosts, and a private mount namespace for its
// disks.
type Machine struct {
	diskDir string   // a tmpfs directory that holds the disk images and their mount points
	mountNS *os.File // the mount namespace
	root    string   // the path under which this process sees the mounts
	router  *link.Namespace
	serial  atomic.Int64 // makes names unique
	closed  chan struct{}
}

// New returns a Machine whose disks are mounted below dir.
func New(dir string) (*Machine, error) {
	m := &Machine{diskDir: filepath.Join(dir, "disks"), closed: make(chan struct{})}
	if err := os.MkdirAll(m.diskDir, 0o700); err != nil {
		return nil, err
	}
	for _, step := range []func() error{m.holdMountNamespace, m.startRouter, m.mountResolvConf, m.checkDiskSupport,
		m.checkSeccompSupport} {
		if err := step(); err != nil {
			m.Close()
			return nil, fmt.Errorf("%w: %w", ErrUnsupported, err)
		}
	}
	return m, nil
}

// CheckSupport returns ErrUnsupported if this computer or user cannot run a Machine.
func CheckSupport() error {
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

// holdMountNamespace creates the mount namespace on a thread that lives until Close.
func (m *Machine) holdMountNamespace() error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread is never unlocked, so it exits with this goroutine.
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
	if err := unix.Mount("tmpfs", m.diskDir, "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mounting memory for disks: %w", err)
	}
	task := fmt.Sprintf("/proc/self/task/%d", unix.Gettid())
	m.root = task + "/root"
	m.mountNS, err = os.Open(task + "/ns/mnt")
	return err
}

func (m *Machine) checkDiskSupport() error {
	if _, err := exec.LookPath("fsfreeze"); err != nil {
		return err
	}
	d, err := m.NewDisk()
	if err != nil {
		return err
	}
	return d.Close()
}

// checkSeccompSupport checks that fsync calls can be intercepted, by installing the seccomp filter on a short-lived
// thread.
func (m *Machine) checkSeccompSupport() error {
	return m.inNamespaces(m.router, func() error {
		end, err := interceptSyncs(new(atomic.Pointer[SyncHook]))
		if err == nil {
			end()
		}
		return err
	})
}

// Close releases the namespaces. The kernel removes them, with their links and loop devices, when their last process
// exits.
func (m *Machine) Close() {
	if m.mountNS != nil {
		_ = m.run("umount", "--recursive", "--lazy", m.diskDir)
		_ = m.mountNS.Close()
	}
	if m.router != nil {
		_ = m.router.Close()
	}
	close(m.closed)
}

// uniqueName returns a name that starts with prefix and is unique within the Machine.
func (m *Machine) uniqueName(prefix string) string { return fmt.Sprint(prefix, m.serial.Add(1)) }

// inNamespaces runs f on a thread in the Machine's mount namespace and the given network namespace. The thread exits
// when f returns.
func (m *Machine) inNamespaces(network *link.Namespace, f func() error) error {
	return network.Do(func() error {
		if err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Setns(int(m.mountNS.Fd()), unix.CLONE_NEWNS)); err != nil {
			return fmt.Errorf("entering the mount namespace: %w", err)
		}
		return f()
	})
}

// run runs a program in the Machine's mount namespace.
func (m *Machine) run(args ...string) error {
	if m.router == nil {
		return ErrUnsupported
	}
	return m.inNamespaces(m.router, func() error {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", args[0], err, bytes.TrimSpace(out))
		}
		return nil
	})
}
