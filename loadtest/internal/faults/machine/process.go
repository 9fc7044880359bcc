// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// restartPause is the time between the exit of a process and its next start.
const restartPause = 500 * time.Millisecond

// Process is a program on a host. Between Start and Stop, it is restarted whenever it exits.
type Process struct {
	Host *Host
	Args []string // the program's absolute path and its arguments; change only while the process is stopped
	Env  []string
	Log  string // the file that the program's output is appended to
	// InterceptSyncs routes the program's fsync calls through the hook set with OnSync.
	InterceptSyncs bool

	hook  atomic.Pointer[SyncHook]
	exits atomic.Int64

	mu      sync.Mutex
	running *os.Process   // nil between two runs
	stop    chan struct{} // closed by Stop; nil while the process is stopped
	stopped chan struct{}
}

// Start starts the program, unless it runs already.
func (p *Process) Start() error {
	p.mu.Lock()
	if p.stop != nil {
		p.mu.Unlock()
		return nil
	}
	stop, stopped, started := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	p.stop, p.stopped = stop, stopped
	p.mu.Unlock()
	report := func(err error) {
		select {
		case started <- err:
		default:
		}
	}
	go func() {
		defer close(stopped)
		for {
			report(p.Host.m.inNamespaces(p.Host.network, func() error { return p.runOnce(stop, report) }))
			select {
			case <-stop:
				return
			case <-time.After(restartPause):
				p.exits.Add(1)
			}
		}
	}()
	return <-started
}

// runOnce runs the program until it exits. The calling thread must outlive the program, because the program is killed
// when that thread ends.
func (p *Process) runOnce(stop <-chan struct{}, started func(error)) error {
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	if p.InterceptSyncs {
		end, err := interceptSyncs(&p.hook)
		if err != nil {
			return err
		}
		defer end()
	}
	cmd := isolatedCommand(context.Background(), p.Args)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, p.Env...), log, log
	if err := p.launch(cmd, stop); err != nil {
		return err
	}
	started(nil)
	err = cmd.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = nil
	_, _ = fmt.Fprintf(log, "%s the process has ended: %v\n", time.Now().UTC().Format(time.RFC3339Nano), err)
	return nil
}

func (p *Process) launch(cmd *exec.Cmd, stop <-chan struct{}) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-stop:
		return errors.New("the process was stopped")
	default:
	}
	err := cmd.Start()
	p.running = cmd.Process
	return err
}

// isolatedCommand returns a command that inherits only PATH from the environment, and gets no signals from the
// terminal.
func isolatedCommand(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return cmd
}

// Stop sends a signal to the program, and disables restarts. The returned channel is closed when the program has
// exited.
func (p *Process) Stop(signal syscall.Signal) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stop != nil {
		close(p.stop)
		p.stop = nil
	}
	if p.running != nil {
		_ = p.running.Signal(signal)
	}
	if p.stopped == nil {
		p.stopped = make(chan struct{})
		close(p.stopped)
	}
	return p.stopped
}

// Kill ends the program at once.
func (p *Process) Kill() { <-p.Stop(syscall.SIGKILL) }

// PID returns the ID of the running process, 0 if there is none.
func (p *Process) PID() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return 0
	}
	return p.running.Pid
}

// Exits returns how many times the program has exited without a call to Stop.
func (p *Process) Exits() int { return int(p.exits.Load()) }

// ChildPID returns the ID of the program's child process, 0 if there is none.
func (p *Process) ChildPID() int {
	lists, _ := filepath.Glob("/proc/[1-9]*/stat") // the pattern is valid
	parent := strconv.Itoa(p.PID())
	for _, file := range lists {
		if fields := readProcStat(file); parent != "0" && len(fields) > 1 && fields[1] == parent && fields[0] != "Z" {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	return 0
}

// readProcStat returns the fields of a /proc/PID/stat file that follow the process name, starting with the state and
// the parent's PID.
func readProcStat(file string) []string {
	text, _ := os.ReadFile(file)
	return strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
}

// IsRunning reports whether a process exists and has not ended.
func IsRunning(pid int) bool {
	fields := readProcStat(fmt.Sprintf("/proc/%d/stat", pid))
	return len(fields) > 0 && fields[0] != "Z"
}

// Signal sends a signal to one process.
func Signal(pid int, signal syscall.Signal) error {
	if pid <= 0 { // kill(2) would treat this PID as a group of processes.
		return errors.New("the process does not run")
	}
	return syscall.Kill(pid, signal)
}

// Suspend stops a process, and returns once the kernel shows it as stopped.
func Suspend(pid int) (resume func() error, err error) {
	if err := Signal(pid, syscall.SIGSTOP); err != nil {
		return nil, err
	}
	resume = func() error {
		if err := Signal(pid, syscall.SIGCONT); !errors.Is(err, syscall.ESRCH) {
			return err
		}
		return nil
	}
	return resume, retry(func() error {
		if fields := readProcStat(fmt.Sprintf("/proc/%d/stat", pid)); len(fields) == 0 || fields[0] != "T" {
			return fmt.Errorf("process %d is not stopped", pid)
		}
		return nil
	})
}

// Run runs a command on the host, and returns its output.
func (h *Host) Run(ctx context.Context, args ...string) (stdout, stderr []byte, err error) {
	var out, messages bytes.Buffer
	cmd := isolatedCommand(ctx, args)
	cmd.Stdout, cmd.Stderr = &out, &messages
	err = h.m.inNamespaces(h.network, cmd.Run)
	return out.Bytes(), messages.Bytes(), err
}
