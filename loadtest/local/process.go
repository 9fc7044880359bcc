package local

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Process is a child process that ends with the harness, even if the harness is killed.
type Process struct {
	cmd   *exec.Cmd
	ended chan struct{}
	err   error // result of cmd.Wait; set before ended is closed
}

// StartProcess starts a program and appends its output to a file.
func StartProcess(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("opening a log: %w", err)
	}
	defer func() { _ = out.Close() }()
	cmd.Stderr = out
	if cmd.Stdout == nil {
		cmd.Stdout = out
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := fork(cmd); err != nil {
		return nil, fmt.Errorf("starting %s: %w", cmd.Path, err)
	}
	p := &Process{cmd: cmd, ended: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// forks starts children from one thread that never ends, because Pdeathsig fires when the thread that forked the child
// ends, not its process.
var forks = sync.OnceValue(func() chan<- func() {
	starts := make(chan func())
	go func() {
		runtime.LockOSThread()
		for start := range starts {
			start()
		}
	}()
	return starts
})

func fork(cmd *exec.Cmd) error {
	done := make(chan error)
	forks() <- func() { done <- cmd.Start() }
	return <-done
}

// Ended returns a channel that is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Kill ends the process abruptly, as a power failure would, and waits until it has ended.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	<-p.ended
}

// stopPatience is how long a process may take to end after SIGTERM.
const stopPatience = 20 * time.Second

// Stop sends SIGTERM and waits until the process has ended. After stopPatience it sends SIGQUIT, on which Go programs
// write their goroutines to the log, and kills the process.
func (p *Process) Stop() error {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.ended:
		return p.err
	case <-time.After(stopPatience):
		_ = p.cmd.Process.Signal(syscall.SIGQUIT)
		select {
		case <-p.ended:
		case <-time.After(time.Second):
		}
		p.Kill()
		return fmt.Errorf("%s did not end within %s of SIGTERM, and was killed", p.cmd.Path, stopPatience)
	}
}

// Usage is the resource usage of a process.
type Usage struct {
	CPU    time.Duration // of all threads since the process started, system calls included
	Memory int64         // resident bytes now
	Files  int64         // the file-backed part, which the kernel can reclaim
}

// Usage returns the resource usage of the process.
func (p *Process) Usage() (Usage, error) { return UsageOf(p.PID()) }

// UsageOf returns the resource usage of a process. It reads the CPU time from the process's clock, because
// /proc/PID/stat counts in steps of 10 ms, which is more than a change costs.
func UsageOf(pid int) (Usage, error) {
	var ts unix.Timespec
	if err := unix.ClockGettime(cpuClock(pid), &ts); err != nil {
		return Usage{}, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return Usage{}, fmt.Errorf("memory of process %d: %w", pid, err)
	}
	var size, resident, files int64
	if _, err := fmt.Sscan(string(raw), &size, &resident, &files); err != nil {
		return Usage{}, fmt.Errorf("memory of process %d, which may have ended: %w", pid, err)
	}
	page := int64(os.Getpagesize())
	return Usage{CPU: time.Duration(ts.Nano()), Memory: resident * page, Files: files * page}, nil
}

// cpuClock returns the ID of the clock that counts a process's CPU time, like clock_getcpuclockid(3).
func cpuClock(pid int) int32 {
	const scheduler = 2
	return int32(^pid)<<3 | scheduler
}
