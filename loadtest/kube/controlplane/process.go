// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// restartPause keeps a component that cannot start from using a whole core.
const restartPause = time.Second

// process keeps one component running. It restarts the component after an unexpected exit, but not after stop.
type process struct {
	name, program, logPath string
	args                   []string
	log                    *slog.Logger

	mu      sync.Mutex
	wanted  bool          // guarded by mu
	running *os.Process   // nil between two runs; guarded by mu
	changed chan struct{} // closed and replaced whenever wanted or running changes; guarded by mu
	exits   int           // unexpected exits; guarded by mu
}

func newProcess(name, program, logPath string, args []string, log *slog.Logger) *process {
	return &process{name: name, program: program, logPath: logPath, args: args, log: log, wanted: true,
		changed: make(chan struct{})}
}

// run keeps the component running until ctx is cancelled.
func (p *process) run(ctx context.Context) error {
	for {
		if err := p.await(ctx, func() bool { return p.wanted }); err != nil {
			return err
		}
		if err := p.once(ctx); err != nil {
			return err
		}
		select {
		case <-time.After(restartPause):
		case <-p.change():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// once runs the component until it ends. It returns an error only if a retry cannot help.
func (p *process) once(ctx context.Context) error {
	log, err := os.OpenFile(p.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open the log of %s: %w", p.name, err)
	}
	defer func() { _ = log.Close() }()
	cmd := exec.CommandContext(ctx, p.program, p.args...)
	cmd.Stdout, cmd.Stderr = log, log
	// Linux may divide CPU time by session (see "autogroup" in sched(7)), and every container has its own session. In
	// the supervisor's session, all control planes together would get no more CPU than one pod.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	p.set(func() {
		p.running = cmd.Process
		if !p.wanted { // stopped between the decision to start and now
			_ = cmd.Process.Kill()
		}
	})
	err = cmd.Wait()
	p.set(func() {
		p.running = nil
		if p.wanted && ctx.Err() == nil {
			p.exits++
			p.log.Error("restarting a component that exited unexpectedly", "component", p.name, "how", err, "log",
				p.logPath)
		}
	})
	return nil
}

func (p *process) set(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *process) change() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// await waits until the condition holds. It evaluates the condition under the lock.
func (p *process) await(ctx context.Context, condition func() bool) error {
	for {
		p.mu.Lock()
		holds, changed := condition(), p.changed
		p.mu.Unlock()
		if holds {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// stop kills the component and keeps it down.
func (p *process) stop(ctx context.Context) error {
	var err error
	p.set(func() {
		p.wanted = false
		if p.running != nil {
			err = p.running.Kill()
		}
	})
	if err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", p.name, err)
	}
	return p.await(ctx, func() bool { return p.running == nil })
}

// hang suspends the component, as a hanging disk would. It accepts connections but never responds, until start.
func (p *process) hang() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return fmt.Errorf("%s is not running", p.name)
	}
	return p.running.Signal(syscall.SIGSTOP)
}

func (p *process) start(ctx context.Context) error {
	p.set(func() {
		p.wanted = true
		if p.running != nil {
			_ = p.running.Signal(syscall.SIGCONT)
		}
	})
	return p.await(ctx, func() bool { return p.running != nil })
}

// failure describes the unexpected exits of the component; it returns nil if there were none.
func (p *process) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.exits == 0 {
		return nil
	}
	return fmt.Errorf("%s ended %d times; its log %s ends with: %s", p.name, p.exits, p.logPath, tail(p.logPath))
}

// tail returns the last 600 bytes of a file.
func tail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err == nil && info.Size() > 600 {
		if _, err := f.Seek(-600, io.SeekEnd); err != nil {
			return err.Error()
		}
	}
	data, err := io.ReadAll(f)
	if err != nil {
		return err.Error()
	}
	return string(data)
}
