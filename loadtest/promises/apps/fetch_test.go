// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// TestFetchingAgainKeepsTheTool: a server imports its modules while the next server's start fetches the same tool.
func TestFetchingAgainKeepsTheTool(t *testing.T) {
	r := newRig(t, form{})
	r.fetch("gunicorn", "PYTHONPATH")
	module := filepath.Join(r.getenv("PYTHONPATH"), "gunicorn/__init__.py")
	ctx, stop := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	defer reading.Wait()
	defer stop()
	reading.Go(func() {
		for ctx.Err() == nil {
			if _, err := os.Stat(module); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 10 {
		r.fetch("gunicorn", "PYTHONPATH")
	}
}
