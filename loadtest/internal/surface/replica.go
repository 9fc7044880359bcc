package surface

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// addReplica runs one replica in the directory work. It adds the replica's metrics, and each of the given routes that
// the replica serves.
func (t *Tree) addReplica(ctx context.Context, program, work string, routes []string) (err error) {
	if err := os.Mkdir(filepath.Join(work, "manifests"), 0o755); err != nil {
		return err
	}
	var log bytes.Buffer
	dev := exec.Command(program, "dev", "--dir", "manifests", "--replicas", "1", "--envoys", "0")
	dev.Dir, dev.Stdout, dev.Stderr = work, &log, &log
	if err := dev.Start(); err != nil {
		return err
	}
	ctx, ended := context.WithCancel(ctx)
	exited := make(chan error, 1)
	go func() { exited <- dev.Wait(); ended() }()
	defer func() {
		_ = dev.Process.Signal(os.Interrupt)
		if exit := <-exited; err != nil {
			err = fmt.Errorf("asking a replica: %w\n%s", errors.Join(err, exit), &log)
		}
	}()
	admin, err := awaitReady(ctx, filepath.Join(work, ".fleetgate", "replicas.json"))
	if err != nil {
		return err
	}
	return errors.Join(t.addMetrics(ctx, admin), t.addRoutes(ctx, admin, routes))
}

// awaitReady waits until the replica is ready, and returns the URL of its admin port. It reads the address from file.
func awaitReady(ctx context.Context, file string) (string, error) {
	for {
		var list struct{ Admin []string }
		if b, err := os.ReadFile(file); err == nil && json.Unmarshal(b, &list) == nil && len(list.Admin) > 0 {
			admin := "http://" + list.Admin[0]
			if status, _, _ := request(ctx, http.MethodGet, admin+"/readyz"); status == http.StatusOK {
				return admin, nil
			}
		}
		select {
		case <-ctx.Done():
			return "", errors.New("it did not become ready")
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (t *Tree) addMetrics(ctx context.Context, admin string) error {
	status, page, err := request(ctx, http.MethodGet, admin+"/metrics")
	if status != http.StatusOK {
		return err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	for name, f := range families {
		if !strings.HasPrefix(name, "fleetgate_") {
			continue // The Go runtime's metrics depend on the Go version.
		}
		t.add("metric %s %s", name, strings.ToLower(f.GetType().String()))
		for _, label := range f.GetMetric()[0].GetLabel() {
			t.add("metric %s{%s}", name, label.GetName())
		}
	}
	return err
}

func (t *Tree) addRoutes(ctx context.Context, admin string, routes []string) error {
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		status, _, err := request(ctx, method, admin+path+"?seconds=1") // Without seconds, a profile takes 30 s.
		if err != nil {
			return err
		}
		if status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
			t.add("route %s", route)
		}
	}
	return nil
}

// request sends a request whose body is not valid JSON, so that it changes nothing.
func request(ctx context.Context, method, url string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader("{"))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}
