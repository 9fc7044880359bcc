// Package browser lets tests drive a headless Chromium. It speaks the DevTools protocol over a pair of pipes, so the
// browser opens no port, and ends with the test's process.
package browser

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

// timeout limits each call, and each wait for a condition.
const timeout = 2 * time.Minute

// Browser is a running Chromium.
type Browser struct {
	commands *os.File
	ended    chan struct{}

	mu           sync.Mutex
	lastID       int
	pendingCalls map[int]chan message
	problems     map[string][]string // by DevTools session
}

// message is a response or an event of the DevTools protocol.
type message struct {
	ID        int
	SessionID string
	Method    string
	Params    json.RawMessage
	Result    json.RawMessage
	Error     *struct{ Message string }
}

func findChromium() (string, error) {
	if path := os.Getenv("FLEETGATE_CHROMIUM"); path != "" {
		return path, nil
	}
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("there is no Chromium: run make tools, or set FLEETGATE_CHROMIUM")
}

// chromiumCommand returns the command for a Chromium that resolves no hostnames, so that it reaches only the addresses
// that a test gives it.
func chromiumCommand(program, profile string, flags []string) *exec.Cmd {
	args := []string{"--headless", "--remote-debugging-pipe", "--user-data-dir=" + profile, "--no-first-run",
		"--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--disable-extensions", "--disable-dev-shm-usage", "--no-proxy-server",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"}
	if os.Geteuid() == 0 { // Chromium refuses to run as root with its sandbox.
		args = append(args, "--no-sandbox")
	}
	args = append(args, flags...)
	cmd := exec.Command(program, append(args, "about:blank")...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// Start starts a browser that runs until the test ends. The flags override Chromium's other flags.
func Start(t testing.TB, flags ...string) *Browser {
	t.Helper()
	program, err := findChromium()
	must(t, err)
	// t.TempDir would fail the test if a dying process still writes to the directory.
	profile, err := os.MkdirTemp("", "chromium")
	must(t, err)
	log, err := os.Create(filepath.Join(profile, "output"))
	must(t, err)
	theirIn, commands, err := os.Pipe()
	must(t, err)
	answers, theirOut, err := os.Pipe()
	must(t, err)
	cmd := chromiumCommand(program, profile, flags)
	cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = []*os.File{theirIn, theirOut}, log, log
	must(t, errors.Join(cmd.Start(), theirIn.Close(), theirOut.Close(), log.Close()))
	b := &Browser{commands: commands, ended: make(chan struct{}), pendingCalls: map[int]chan message{},
		problems: map[string][]string{}}
	go b.readMessages(answers)
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_, _, _ = cmd.Wait(), commands.Close(), answers.Close()
		if output, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("output of Chromium:\n%s", output[max(0, len(output)-2000):])
		}
		_ = os.RemoveAll(profile)
	})
	return b
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readMessages delivers responses to the pending calls. It also records the exceptions and the security policy
// violations of pages.
func (b *Browser) readMessages(answers *os.File) {
	defer close(b.ended)
	for r := bufio.NewReader(answers); ; {
		line, err := r.ReadBytes(0)
		var m message
		if err != nil || json.Unmarshal(line[:len(line)-1], &m) != nil {
			return
		}
		var logged struct{ Entry struct{ Source string } }
		_ = json.Unmarshal(m.Params, &logged) // Only log events have an Entry.
		b.mu.Lock()
		if answer := b.pendingCalls[m.ID]; answer != nil {
			answer <- m
			delete(b.pendingCalls, m.ID)
		} else if m.Method == "Runtime.exceptionThrown" || logged.Entry.Source == "security" {
			b.problems[m.SessionID] = append(b.problems[m.SessionID], string(m.Params))
		}
		b.mu.Unlock()
	}
}

// Params are the parameters of a DevTools protocol method.
type Params map[string]any

// call calls a DevTools method on the page of a session, or on the browser if session is "". The result is decoded only
// if into is not nil.
func (b *Browser) call(session, method string, params Params, into any) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	answer := make(chan message, 1)
	b.mu.Lock()
	b.lastID++
	b.pendingCalls[b.lastID] = answer
	request, err := json.Marshal(struct {
		ID      int    `json:"id"`
		Session string `json:"sessionId,omitempty"`
		Method  string `json:"method"`
		Params  Params `json:"params,omitempty"`
	}{b.lastID, session, method, params})
	if err == nil {
		_, err = b.commands.Write(append(request, 0))
	}
	b.mu.Unlock()
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case m := <-answer:
		if m.Error != nil {
			return fmt.Errorf("%s: %s", method, m.Error.Message)
		} else if into == nil {
			return nil
		}
		return json.Unmarshal(m.Result, into)
	case <-b.ended:
		return fmt.Errorf("%s: the browser has ended", method)
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", method, ctx.Err())
	}
}
