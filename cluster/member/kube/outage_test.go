package kube

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

func TestAnOutageIsOneProblem(t *testing.T) {
	s := &Source{log: slog.New(slog.DiscardHandler), problems: map[string]failure{}}
	s.note("Gateways", io.EOF)
	s.note("Services", context.DeadlineExceeded)
	s.note("Secrets", kubeclient.ErrFull)
	if p := s.notedProblems(); len(p) != 3 {
		t.Errorf("while the API server answers: %v", p)
	}
	s.note(noteWatches, errLagging)
	s.note(noteDiscovery, io.ErrUnexpectedEOF)
	if p := s.notedProblems(); len(p) != 5 {
		t.Errorf("while it answers badly: %v", p)
	}
	s.note(noteDiscovery, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED})
	if p := s.notedProblems(); len(p) != 2 || !strings.Contains(p[0].Message, "refused") || p[1].Object != "Secrets" {
		t.Errorf("while it is down: %v", p)
	}
}
