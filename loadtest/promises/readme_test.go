package promises

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// checkout is a directory in which the manual's commands can be run: it has the Makefile, the examples and the built
// program. Only the ports of the examples differ, because those of the manual may be in use on this machine.
type checkout struct {
	*rig
	// ports replaces the manual's ports in commands and in their output.
	ports *strings.Replacer
}

func newCheckout(t *testing.T) checkout {
	t.Helper()
	program, err := build()
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	c := checkout{rig: &rig{t: t, dir: dir, state: filepath.Join(dir, ".fleetgate"), port: freeport.Take(t),
		envoys: 2}}
	c.ports = strings.NewReplacer(
		"8080", fmt.Sprint(c.port), "8081", fmt.Sprint(freeport.Take(t)), "8082", fmt.Sprint(freeport.Take(t)))
	c.must(os.CopyFS(filepath.Join(dir, "deploy/examples"), os.DirFS(filepath.Join(root, "deploy/examples"))))
	gateways, _ := filepath.Glob(filepath.Join(dir, "deploy/examples/*/gateway.yaml"))
	for _, file := range gateways {
		text, err := os.ReadFile(file)
		c.must(err)
		c.must(os.WriteFile(file, []byte(c.ports.Replace(string(text))), 0o600))
	}
	c.must(os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	// Use a hard link, because dev prints the path of its own file, and would resolve a symbolic link.
	c.must(os.Link(program, filepath.Join(dir, "bin/fleetgate")))
	c.must(os.Symlink(filepath.Join(root, "Makefile"), filepath.Join(dir, "Makefile")))
	c.must(os.Symlink(filepath.Join(root, ".cache"), filepath.Join(dir, ".cache")))
	return c
}

func (c checkout) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// shell prepares a line of a page. The program is already built, so make uses a compiler that does nothing.
func (c checkout) shell(line string) *exec.Cmd {
	nothing, err := exec.LookPath("true")
	c.must(err)
	cmd := exec.Command("bash", "-c", c.ports.Replace(line))
	cmd.Dir = c.dir
	// Reset MAKELEVEL: a nested make, such as one below the make that runs the tests, prints the directories that it
	// enters.
	cmd.Env = append(environ(c.t), "MAKEFLAGS=GO="+nothing, "MAKELEVEL=0",
		"PATH="+filepath.Join(c.dir, "bin")+":"+os.Getenv("PATH"))
	return cmd
}

// typed runs a command, which must succeed, and returns its output.
func (c checkout) typed(line string) []string {
	c.t.Helper()
	cmd := c.shell(line)
	var trouble strings.Builder
	cmd.Stderr = &trouble
	out, err := cmd.Output()
	if err != nil {
		c.t.Errorf("%s: %v\n%s%s", line, err, out, trouble.String())
	}
	return strings.Split(string(out), "\n")
}

// started runs a command that runs until Ctrl-C. It returns the output up to the line that mentions Ctrl-C. interrupt
// sends Ctrl-C and waits for the end.
func (c checkout) started(line string) (screen []string, interrupt func()) {
	c.t.Helper()
	cmd := c.shell(line)
	out, in, err := os.Pipe()
	c.must(err)
	cmd.Stdout, cmd.Stderr = in, in
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.must(cmd.Start())
	_ = in.Close()
	signal := func(s syscall.Signal) { _ = syscall.Kill(-cmd.Process.Pid, s) }
	hung := time.AfterFunc(3*soon, func() { signal(syscall.SIGKILL) })
	defer hung.Stop()
	lines := bufio.NewScanner(out)
	said := false
	for !said && lines.Scan() {
		screen = append(screen, lines.Text())
		said = strings.HasPrefix(lines.Text(), "Ctrl-C")
	}
	interrupt = sync.OnceFunc(func() {
		running := c.pids()
		signal(syscall.SIGINT)
		hung := time.AfterFunc(soon, func() { signal(syscall.SIGKILL) })
		defer hung.Stop()
		_, _ = io.Copy(io.Discard, out) // until the last process that can write has ended
		_ = out.Close()
		_ = cmd.Wait() // ignore the error: make reports that it was interrupted
		for name, pid := range running {
			if syscall.Kill(pid, 0) == nil {
				c.t.Errorf("%s: %s outlives Ctrl-C", line, name)
			}
		}
	})
	c.t.Cleanup(interrupt)
	if !said {
		c.t.Fatalf("%s ended by itself:\n%s", line, strings.Join(screen, "\n"))
	}
	return screen, interrupt
}

// differs describes how the output of a command differs from what the page shows. It returns "" if it does not.
func differs(command readme.Command, printed []string) string {
	want, got := readme.Shape(command.Output), readme.Shape(printed)
	without := func(all, others []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(l string) bool { return slices.Contains(others, l) })
	}
	if slices.Equal(want, got) {
		return ""
	}
	return fmt.Sprintf("the page says that `%s` prints\n%s\nwhich it does not; it prints\n%s", command.Line,
		strings.Join(without(want, got), "\n"), strings.Join(without(got, want), "\n"))
}

// commandsBelow returns the commands of a section. page is relative to deploy/docs.
func commandsBelow(t *testing.T, page, heading string) []readme.Command {
	t.Helper()
	commands, err := readme.Section(filepath.Join("../../deploy/docs", page), heading)
	if err != nil {
		t.Fatal(err)
	}
	return commands
}

// date is what history prints before the time of a change, once midnight has passed.
var date = regexp.MustCompile(`\d{4}-\d\d-\d\d `)

// follows runs commands. Each must exit with its code, and print what the page shows, if it shows anything. The replica
// that answers may lag, so a command that only reads is repeated until then.
func (c checkout) follows(commands []readme.Command) {
	c.t.Helper()
	for _, command := range commands {
		repeatable := len(command.Output) > 0 && !strings.Contains(command.Line, "rollback")
		wrong := c.wrongWith(command)
		for begin := time.Now(); wrong != "" && repeatable && time.Since(begin) < soon; {
			wrong = c.wrongWith(command)
		}
		if wrong != "" {
			c.t.Fatal(wrong)
		}
	}
}

// wrongWith runs a command, and describes how it differs from the page. It returns "" if it does not.
func (c checkout) wrongWith(command readme.Command) string {
	cmd := c.shell(command.Line)
	var trouble strings.Builder
	cmd.Stderr = &trouble
	out, err := cmd.Output()
	switch {
	case cmd.ProcessState.ExitCode() != command.ExitCode():
		return fmt.Sprintf("%s: %v, want exit code %d\n%s%s", command.Line, err, command.ExitCode(), out, &trouble)
	case len(command.Output) == 0:
		return ""
	}
	text := strings.ReplaceAll(date.ReplaceAllString(string(out), ""), "<unknown> ", "2/2 after 0.1s ") // a new leader
	return differs(command, strings.Split(text, "\n"))
}

// TestReadmeOnALaptop runs the session with which the README begins, and then the sections of other pages that need
// nothing but that installation.
func TestReadmeOnALaptop(t *testing.T) {
	long(t)
	c := newCheckout(t)
	session := commandsBelow(t, "../../README.md", "# Fleetgate")
	run := commandsBelow(t, "quickstart.md", "# Quickstart")
	if len(run) != 1 || run[0].Line != session[0].Line {
		t.Fatalf("the README begins with %q, and quickstart.md with %v", session[0].Line, run)
	}
	screen, interrupt := c.started(run[0].Line)
	for range 2 { // on a busy machine, dev shows its screen after 20 seconds even if not everything is ready
		if differs(run[0], screen) != "" {
			interrupt()
			screen, interrupt = c.started(run[0].Line)
		}
	}
	if d := differs(run[0], screen); d != "" {
		t.Error(d)
	}
	c.follows(session[1:])
	c.logsIn(screen)
	c.prints("nginx-gateway", commandsBelow(t, "admin-api.md", "# Admin API"))
	c.follows(commandsBelow(t, "troubleshooting.md", "## Look closer"))
	c.prints("envoy.config.listener.v3.Listener", commandsBelow(t, "quickstart.md", "## Check manifests without a server"))
	c.follows(commandsBelow(t, "high-availability.md", "## Move shards or drain a replica"))
}

// logsIn tries the login and the limit of the example as the screen suggests, and then changes the password.
func (c checkout) logsIn(screen []string) {
	c.t.Helper()
	hints := slices.DeleteFunc(slices.Clone(screen), func(l string) bool { return !strings.Contains(l, "/private") })
	if len(hints) != 2 {
		c.t.Fatalf("the screen suggests %q", hints)
	}
	c.ports = strings.NewReplacer() // the screen has the right port, which may contain one of the manual
	prints := func(text, line string) {
		c.until(line+" prints "+text, soon, func() bool { return strings.Contains(strings.Join(c.typed(line), ""), text) })
	}
	prints(`"alice"`, hints[0])
	prints("Unauthorized", strings.Replace(hints[0], "wonderland", "changed", 1))
	// A slow machine sends fewer than five requests a second.
	file := filepath.Join(c.dir, "deploy/examples/dev/private.yaml")
	text, err := os.ReadFile(file)
	c.must(err)
	rotated := regexp.MustCompile(`alice:\S+`).ReplaceAllString(string(text), "alice:{SHA}N8bFe+30MF70EknBeUdgtcuPrRc=")
	c.must(os.WriteFile(file, []byte(strings.Replace(rotated, "per: Second", "per: Hour", 1)), 0o600))
	prints(`"alice"`, strings.Replace(hints[0], "wonderland", "changed", 1))
	prints("429", hints[1])
}

// prints runs commands whose output is too long for a page. That of each must contain a text.
func (c checkout) prints(text string, commands []readme.Command) {
	c.t.Helper()
	for _, command := range commands {
		if out := strings.Join(c.typed(command.Line), "\n"); !strings.Contains(out, text) {
			c.t.Errorf("%s does not print %q:\n%.2000s", command.Line, text, out)
		}
	}
}

// TestMoreExamples runs each example of the laptop, and tries what the manual says of it.
func TestMoreExamples(t *testing.T) {
	long(t)
	c := newCheckout(t)
	examples := map[string]func(checkout){"splitting": splits, "headers": matchesHeaders, "grpc": matchesMethods,
		"east": func(c checkout) { sharesService(c); explainsChanges(c); failsOver(c) }}
	for _, command := range commandsBelow(t, "quickstart.md", "## More examples") {
		_, example, _ := strings.Cut(command.Line, "--dir deploy/examples/")
		example, _, _ = strings.Cut(example, " ")
		if examples[example] == nil {
			t.Fatalf("nothing here tries what the page says of %s", command.Line)
		}
		_, interrupt := c.started(command.Line)
		examples[example](c)
		interrupt()
	}
}

func sharesService(c checkout) {
	c.follows(commandsBelow(c.t, "multi-cluster-services.md", "## Check it"))
}

func explainsChanges(c checkout) {
	for _, heading := range []string{"## Why a request goes where it goes", "## What changed", "## Take a change back",
		"## Are all clusters the same?"} {
		c.follows(commandsBelow(c.t, "history.md", heading))
	}
}

// version sends one request to the example, and returns the version of the pod that responds.
func (c checkout) version(canary string) string {
	request, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://localhost:%d", c.port), nil)
	c.must(err)
	if canary != "" {
		request.Header.Set("X-Canary", canary)
	}
	response, err := patient.Do(request)
	if err != nil {
		return err.Error()
	}
	_, _ = io.Copy(io.Discard, response.Body)
	_ = response.Body.Close()
	return response.Header.Get("X-Version")
}

func splits(c checkout) {
	c.until("the split answers", soon, func() bool { return c.version("") == "v1" })
	count := map[string]int{}
	const asked = 500
	for range asked {
		count[c.version("")]++
	}
	// 50 are expected, with a standard deviation of 6.7. A correct split is outside these limits once in 10^9 runs.
	if n := count["v2"]; n < 12 || n > 95 || n+count["v1"] != asked {
		c.t.Errorf("of %d requests came from each version: %v", asked, count)
	}
}

func matchesHeaders(c checkout) {
	c.until("x-canary decides on the version", soon, func() bool {
		return c.version("") == "v1" && c.version("yes") == "v2"
	})
	routes := strings.Join(c.typed("bin/fleetgate route list -o wide"), "\n")
	if !strings.Contains(routes, "NotAllowedByListeners") {
		c.t.Errorf("no route is refused for its namespace:\n%s", routes)
	}
}

func matchesMethods(c checkout) {
	conn, err := grpc.NewClient(fmt.Sprintf("passthrough:///127.0.0.1:%d", c.port),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	c.must(err)
	defer func() { _ = conn.Close() }()
	answers := func(method string) string {
		ctx, cancel := context.WithTimeout(context.Background(), sayWithin)
		defer cancel()
		var header metadata.MD
		err := conn.Invoke(ctx, method, wrapperspb.String("hello"), &wrapperspb.StringValue{}, grpc.Header(&header))
		if err != nil {
			return err.Error()
		}
		return strings.Join(header.Get("x-version"), "")
	}
	c.until("the method decides on the version", soon, func() bool {
		return answers("/demo.Echo/Shout") == "v2" && answers("/demo.Echo/Whisper") == "v1"
	})
}

// cluster sends a request to the Gateway that listens on a port of the manual, and returns the cluster that responds.
func (c checkout) cluster(port string) string {
	response, err := patient.Get("http://localhost:" + c.ports.Replace(port))
	if err != nil {
		return err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	var received struct{ Cluster string }
	if err := json.NewDecoder(response.Body).Decode(&received); err != nil {
		return err.Error()
	}
	return received.Cluster
}

func failsOver(c checkout) {
	c.until("each cluster answers its own clients", soon, func() bool {
		return c.cluster("8080") == "east" && c.cluster("8081") == "west"
	})
	file := filepath.Join(c.dir, "deploy/examples/east/store.yaml")
	text, err := os.ReadFile(file)
	c.must(err)
	c.must(os.WriteFile(file, []byte(strings.Replace(string(text), "replicas: 2", "replicas: 0", 1)), 0o600))
	c.until("the other cluster answers", soon, func() bool { return c.cluster("8080") == "west" })
}
