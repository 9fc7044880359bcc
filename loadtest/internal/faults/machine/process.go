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
	Args []string // the program's absolute path, and its arguments; change them only while it is stopped
	Env  []string
	Log  string // file to which its output is appended
	// Watched makes the program's calls of fsync pass the function of OnSync.
	Watched bool

	hook  atomic.Pointer[SyncHook]
	exits atomic.Int64

	mu      sync.Mutex
	running *os.Process   // nil between two runs
	stop    chan struct{} // closed by Stop; nil while it is stopped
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
			report(p.Host.m.within(p.Host.network, func() error { return p.once(stop, report) }))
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

// once runs the program on the calling thread, which must live as long: the program is killed when the thread ends.
func (p *Process) once(stop <-chan struct{}, started func(error)) error {
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	if p.Watched {
		end, err := watchSyncs(&p.hook)
		if err != nil {
			return err
		}
		defer end()
	}
	cmd := command(context.Background(), p.Args)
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

// command returns a command that has none of the harness's settings, and gets no signal from its terminal.
func command(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return cmd
}

// Stop sends a signal, and returns a channel that is closed when the program has ended. It is not restarted.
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

// Exits returns how often the program has ended without Stop.
func (p *Process) Exits() int { return int(p.exits.Load()) }

// Child returns the ID of the program's child process, 0 if there is none.
func (p *Process) Child() int {
	lists, _ := filepath.Glob("/proc/[1-9]*/stat") // the pattern is valid
	parent := strconv.Itoa(p.PID())
	for _, file := range lists {
		if fields := stat(file); parent != "0" && len(fields) > 1 && fields[1] == parent && fields[0] != "Z" {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	return 0
}

// stat returns the fields of a file /proc/PID/stat that follow the name: the state, the parent, and others.
func stat(file string) []string {
	text, _ := os.ReadFile(file)
	return strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
}

// Runs reports whether a process exists and has not ended.
func Runs(pid int) bool {
	fields := stat(fmt.Sprintf("/proc/%d/stat", pid))
	return len(fields) > 0 && fields[0] != "Z"
}

// Signal sends a signal to one process.
func Signal(pid int, signal syscall.Signal) error {
	if pid <= 0 { // these numbers stand for groups of processes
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
		if fields := stat(fmt.Sprintf("/proc/%d/stat", pid)); len(fields) == 0 || fields[0] != "T" {
			return fmt.Errorf("process %d is not stopped", pid)
		}
		return nil
	})
}

// Run runs a command on the host, and returns what it has printed.
func (h *Host) Run(ctx context.Context, args ...string) (stdout, stderr []byte, err error) {
	var out, messages bytes.Buffer
	cmd := command(ctx, args)
	cmd.Stdout, cmd.Stderr = &out, &messages
	err = h.m.within(h.network, cmd.Run)
	return out.Bytes(), messages.Bytes(), err
}
