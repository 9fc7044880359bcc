// Package supervisor keeps child processes running. A supervisor restarts a process that exits, and no child outlives
// the program that started it, even if that program is killed.
package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/retry"
)

// Process is a program that a Supervisor keeps running until it is stopped.
type Process struct {
	Name           string // used in messages and by StopAll
	Path           string
	Args           []string
	Env            []string
	Dir            string // working directory, and the directory of its output files
	Stdout, Stderr string // files in Dir; equal names share one file, "" = this program's own output

	// Watch runs while the process does, until ctx ends. If it returns an error, the process is killed. It may be nil.
	Watch func(ctx context.Context, pid int) error
	// Exited is called before each restart, with the error of the process or of Watch. It may be nil.
	Exited func(reason error, lived time.Duration)

	stop context.CancelFunc
	done chan struct{}
}

// Supervisor starts processes, restarts them when they exit, and stops them all. Every child is started from one thread
// that lives as long as this program. PDEATHSIG is sent when the thread that forked exits, so a child started from
// another thread of the Go runtime could be killed while this program still runs.
type Supervisor struct {
	say     func(format string, args ...any)
	changed func(pids map[string]int)

	mu       sync.Mutex
	pids     map[string]int
	children []*Process
	kill     context.CancelFunc
	killed   context.Context // ends when Kill is called
	starts   chan startRequest
}

type startRequest struct {
	cmd  *exec.Cmd
	done chan error
}

// New returns a Supervisor without processes. It calls say with events for the user, and changed with the process IDs
// of all running processes, by name, whenever one starts or ends.
func New(say func(string, ...any), changed func(map[string]int)) *Supervisor {
	s := &Supervisor{say: say, changed: changed, pids: map[string]int{}, starts: make(chan startRequest)}
	s.killed, s.kill = context.WithCancel(context.Background())
	go s.fork()
	return s
}

// fork starts children on one locked thread. It never returns.
func (s *Supervisor) fork() {
	runtime.LockOSThread()
	for r := range s.starts {
		r.done <- r.cmd.Start()
	}
}

// Keep keeps p running until ctx ends or p is stopped.
func (s *Supervisor) Keep(ctx context.Context, p *Process) {
	ctx, p.stop = context.WithCancel(ctx)
	p.done = make(chan struct{})
	s.mu.Lock()
	s.children = append(s.children, p)
	s.mu.Unlock()
	go func() {
		defer close(p.done)
		backoff := retry.Backoff{First: 100 * time.Millisecond, Longest: 5 * time.Second}
		for ctx.Err() == nil {
			began := time.Now()
			err := s.once(ctx, p)
			if ctx.Err() != nil {
				return
			}
			if p.Exited != nil {
				p.Exited(err, time.Since(began))
			}
			wait := restartDelay(&backoff, time.Since(began))
			s.say("%s exited (%v); restarting it in %s; its log is %s", p.Name, err, wait,
				filepath.Join(p.Dir, p.Stderr))
			select {
			case <-ctx.Done():
			case <-time.After(wait):
			}
		}
	}()
}

// restartDelay returns the delay before a process is restarted. The delays begin anew after it has run for 10 s.
func restartDelay(b *retry.Backoff, lived time.Duration) time.Duration {
	if lived >= 10*time.Second {
		b.Reset()
	}
	return b.Next()
}

// once runs p until it exits. When ctx ends, it sends SIGTERM, and after stopPatience SIGKILL.
func (s *Supervisor) once(ctx context.Context, p *Process) error {
	cmd := exec.Command(p.Path, p.Args...)
	cmd.Dir, cmd.Env = p.Dir, p.Env
	cmd.SysProcAttr = childAttributes()
	closeFiles, err := redirect(cmd, p)
	if err != nil {
		return err
	}
	defer closeFiles()
	r := startRequest{cmd: cmd, done: make(chan error, 1)}
	s.starts <- r
	if err := <-r.done; err != nil {
		return fmt.Errorf("starting %s: %w", p.Path, err)
	}
	s.note(p.Name, cmd.Process.Pid)
	defer s.note(p.Name, 0)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	running, exited := context.WithCancel(ctx)
	defer exited()
	select {
	case err := <-ended:
		return err
	case err := <-p.watch(running, cmd.Process.Pid):
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		return cmp.Or(err, <-ended)
	case <-ctx.Done():
		return s.end(cmd.Process.Pid, ended)
	}
}

// watch starts Watch, and returns the channel that receives its error.
func (p *Process) watch(ctx context.Context, pid int) <-chan error {
	failed := make(chan error, 1)
	if p.Watch != nil {
		go func() {
			if err := p.Watch(ctx, pid); err != nil {
				failed <- err
			}
		}()
	}
	return failed
}

const stopPatience = 15 * time.Second

// end terminates a process group. It kills the group if that takes longer than stopPatience, or when Kill is called.
func (s *Supervisor) end(pid int, ended <-chan error) error {
	_ = syscall.Kill(-pid, syscall.SIGTERM)
	_ = syscall.Kill(-pid, syscall.SIGCONT) // a stopped process does not handle SIGTERM
	select {
	case err := <-ended:
		return err
	case <-s.killed.Done():
	case <-time.After(stopPatience):
	}
	_ = syscall.Kill(-pid, syscall.SIGKILL)
	return <-ended
}

func redirect(cmd *exec.Cmd, p *Process) (closeFiles func(), err error) {
	if p.Stdout == "" {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		return func() {}, nil
	}
	out, err := openLog(filepath.Join(p.Dir, p.Stdout))
	if err != nil {
		return nil, err
	}
	errFile := out
	if p.Stderr != p.Stdout {
		if errFile, err = openLog(filepath.Join(p.Dir, p.Stderr)); err != nil {
			return nil, errors.Join(err, out.Close())
		}
	}
	cmd.Stdout, cmd.Stderr = out, errFile
	return func() { _ = out.Close(); _ = errFile.Close() }, nil
}

func openLog(file string) (*os.File, error) {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("opening a log: %w", err)
	}
	return f, nil
}

// note updates the list of running processes; pid 0 = the process ended.
func (s *Supervisor) note(name string, pid int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if pid == 0 {
		delete(s.pids, name)
	} else {
		s.pids[name] = pid
	}
	s.changed(s.pids)
}

// Stop stops one process, and waits until it has exited.
func (s *Supervisor) Stop(p *Process) {
	p.stop()
	<-p.done
	s.mu.Lock()
	defer s.mu.Unlock()
	s.children = slices.DeleteFunc(s.children, func(c *Process) bool { return c == p })
}

// Kill makes Stop and StopAll end processes at once, without time to exit by themselves. This includes calls that are
// already waiting.
func (s *Supervisor) Kill() { s.kill() }

// StopAll stops the processes whose names match, all at the same time, and waits for them.
func (s *Supervisor) StopAll(match func(name string) bool) {
	s.mu.Lock()
	children := slices.Clone(s.children)
	s.mu.Unlock()
	var ending []*Process
	for _, p := range children {
		if match(p.Name) {
			p.stop()
			ending = append(ending, p)
		}
	}
	for _, p := range ending {
		<-p.done
	}
}
