// SPDX-License-Identifier: Apache-2.0

// Package devtest runs long-running commands, such as fleetgate dev, for tests. It also polls for conditions that
// depend on other processes.
package devtest

import (
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/local"
)

// commandTimeout is how long a command may take to start or to stop on a busy machine.
const commandTimeout = 3 * time.Minute

// Command is a running command. It ends with the test binary at the latest.
type Command struct {
	t       testing.TB
	process *local.Process
	log     string
}

// Start starts a command, and appends its output to the file log.
func Start(t testing.TB, cmd *exec.Cmd, log string) *Command {
	t.Helper()
	p, err := local.StartProcess(cmd, log)
	if err != nil {
		t.Fatal(err)
	}
	return &Command{t, p, log}
}

// Output returns the contents of the command's log.
func (c *Command) Output() string {
	text, _ := os.ReadFile(c.log) // Start has created the file.
	return string(text)
}

// Await waits until the output matches a pattern.
func (c *Command) Await(pattern string) {
	c.t.Helper()
	expected := regexp.MustCompile(pattern)
	Until(c.t, "the command prints "+pattern, commandTimeout, func() bool {
		ended := c.hasExited()
		printed := expected.MatchString(c.Output())
		if !printed && ended {
			c.t.Fatalf("the command has ended without printing %s", pattern)
		}
		return printed
	})
}

func (c *Command) hasExited() bool {
	select {
	case <-c.process.Ended():
		return true
	default:
		return false
	}
}

// Signal sends a signal to the command, unless it has ended.
func (c *Command) Signal(s syscall.Signal) {
	if !c.hasExited() {
		_ = syscall.Kill(c.process.PID(), s)
	}
}

// Stop ends the command with a signal, unless it has already exited. The test fails unless the exit code is 0. If the
// test has failed, Stop logs the end of the output.
func (c *Command) Stop(s syscall.Signal) {
	c.t.Helper()
	c.Signal(s)
	select {
	case <-c.process.Ended():
	case <-time.After(commandTimeout):
		c.t.Errorf("the command did not end within %v of the signal %q", commandTimeout, s)
	}
	if err := c.process.Stop(); err != nil {
		c.t.Errorf("the command ended with %v", err)
	}
	c.logIfFailed()
}

// Kill is like Stop, for a command that has no orderly shutdown.
func (c *Command) Kill() {
	c.t.Helper()
	c.process.Kill()
	c.logIfFailed()
}

func (c *Command) logIfFailed() {
	c.t.Helper()
	if output := c.Output(); c.t.Failed() {
		c.t.Logf("the output of the command ends with:\n%s", output[max(0, len(output)-6000):])
	}
}

// Until polls ok until it returns true, and fails the test if that takes longer than limit. Polling is necessary
// because other processes send no events. The pauses grow with the time waited and with the duration of ok, since a
// check that starts a program would otherwise take CPU from the process under test. The elapsed time that Until returns
// may therefore be up to a second too long.
func Until(t testing.TB, what string, limit time.Duration, ok func() bool) time.Duration {
	t.Helper()
	return poll(t, what, limit, time.Second, ok)
}

// Time is like Until, but pauses only 2 ms between checks. It is for callers that need an accurate elapsed time.
func Time(t testing.TB, what string, limit time.Duration, ok func() bool) time.Duration {
	t.Helper()
	return poll(t, what, limit, 0, ok)
}

func poll(t testing.TB, what string, limit, maxBackoff time.Duration, ok func() bool) time.Duration {
	t.Helper()
	for began := time.Now(); ; {
		asked := time.Now()
		if ok() {
			return time.Since(began)
		}
		if time.Since(began) > limit {
			t.Fatalf("not within %v: %s", limit, what)
		}
		backoff := min(time.Since(began)/4, max(100*time.Millisecond, 3*time.Since(asked)), maxBackoff)
		time.Sleep(2*time.Millisecond + backoff)
	}
}
