package promises

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
)

// TestServeWaitsForItsName: a replica whose name does not resolve stays alive, unready, and open to proxies.
func TestServeWaitsForItsName(t *testing.T) {
	long(t)
	const name = "nowhere.onion" // Go's resolver asks no name server about this domain (RFC 7686)
	s := newServing(t)
	s.flags["advertise"] = name + ":7000"
	s.certificate("peer", s.peers, []string{name}, nil, true, true)
	s.begin()
	hung := time.After(3 * time.Minute)
	for strings.Count(s.out.String(), "advertise a name that DNS resolves") < 2 { // it says so every 15 s
		select {
		case <-hung:
			t.Fatalf("it does not say what it waits for:\n%s", tail(s.out.String(), 3000))
		case err := <-s.exited:
			t.Fatalf("it has ended with %v:\n%s", err, tail(s.out.String(), 3000))
		case <-time.After(100 * time.Millisecond):
		}
	}
	for page, want := range map[string]int{"/livez": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
		resp, err := patient.Get("http://" + s.flags["admin-listen"] + page)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s answers %d, want %d", page, resp.StatusCode, want)
		}
	}
	source, err := pki.Load(s.flags["proxy-cert"], s.flags["proxy-key"], s.flags["proxy-ca"])
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", s.flags["xds-listen"], source.ClientConfig("xds.fleetgate", "h2"))
	if err != nil {
		t.Fatalf("the xDS port: %v", err)
	}
	conn.Close()
	s.stop()
}

// TestMeasureSlowReplicas runs real processes through what TestDistantVoters and TestStallingReplicas of package sim
// check in virtual time. Its small form has a tenth of their delays, and waits only for one change.
func TestMeasureSlowReplicas(t *testing.T) {
	long(t)
	t.Run("distant", func(t *testing.T) {
		t.Parallel()
		all, leader, id := threeReplicas(t, scaled(150*time.Millisecond))
		if err := all[leader].cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		measureSettling(t, "300 ms apart, the leader lost", all, all[(leader+1)%3], id)
	})
	t.Run("stalling", func(t *testing.T) {
		t.Parallel()
		all, _, id := threeReplicas(t, 0)
		var stalls sync.WaitGroup
		t.Cleanup(stalls.Wait)
		for i, s := range all {
			stalls.Go(func() { s.stall(rand.New(rand.NewPCG(1, uint64(i)))) })
		}
		measureSettling(t, "stalls of up to 3 s", all, all[0], id)
	})
}

// scaled is like times, for a duration.
func scaled(d time.Duration) time.Duration { return time.Duration(times(int(d))) }

// threeReplicas starts a group whose replicas reach each other with a delay in each direction, and returns the number
// and the ID of the leader.
func threeReplicas(t *testing.T, delay time.Duration) (all []*serving, leader int, id string) {
	var peers, admins []string
	for i := range 3 {
		s := newServing(t)
		all = append(all, s)
		s.trust(all[0])
		s.flags["pod"], s.flags["advertise"] = fmt.Sprint("replica-", i), delayed(t, s.flags["raft-listen"], delay)
		peers, admins = append(peers, s.flags["advertise"]), append(admins, s.flags["admin-listen"])
	}
	for _, s := range all {
		s.flags["peers"] = strings.Join(peers, ",")
		s.begin()
	}
	for _, s := range all {
		s.up()
	}
	(&rig{t: t, admins: admins}).allVote()
	devtest.Until(t, "the group has a leader", soon, func() bool {
		v, err := viewOf(admins[0])
		if err == nil {
			id = v.Leader
			_, err = fmt.Sscanf(id, "replica-%d", &leader)
		}
		return err == nil
	})
	return all, leader, id
}

// delayed returns an address that leads to another one, with a delay in each direction.
func delayed(t *testing.T, to string, delay time.Duration) string {
	l := listenLoopback(t)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			far, err := net.Dial("tcp", to)
			if err != nil {
				_ = near.Close()
				continue
			}
			go copyLate(far, near, delay)
			go copyLate(near, far, delay)
		}
	}()
	return l.Addr().String()
}

func copyLate(to, from net.Conn, delay time.Duration) {
	type parcel struct {
		bytes []byte
		due   time.Time
	}
	parcels := make(chan parcel, 1024)
	defer close(parcels)
	go func() {
		defer to.Close()
		for p := range parcels {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.bytes) // the other direction notices the end
		}
	}()
	for {
		b := make([]byte, 16<<10)
		n, err := from.Read(b)
		parcels <- (parcel{b[:n], time.Now().Add(delay)})
		if err != nil {
			return
		}
	}
}

// stall stops the process for up to 3 s at a time, a fifth of the time in all, until the test ends.
func (s *serving) stall(r *rand.Rand) {
	for {
		select {
		case <-s.t.Context().Done():
			return
		case <-time.After(time.Duration(r.Int64N(int64(scaled(12 * time.Second))))):
		}
		_ = s.cmd.Process.Signal(syscall.SIGSTOP)
		time.Sleep(time.Duration(r.Int64N(int64(scaled(3 * time.Second)))))
		_ = s.cmd.Process.Signal(syscall.SIGCONT)
	}
}

// undrain ends the maintenance of the replica with an ID, which writes to the log and has no other effect.
func (s *serving) undrain(id string) error {
	resp, err := patient.Post("http://"+s.flags["admin-listen"]+"/v1/replicas/drain", "application/json",
		strings.NewReader(fmt.Sprintf(`{"replica": %q, "drained": false}`, id)))
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return errors.New(resp.Status)
	}
	return nil
}

// measureSettling gives a group a minute to settle. In the next minute it must keep its leader and accept all changes.
func measureSettling(t *testing.T, name string, all []*serving, through *serving, id string) {
	if !full {
		devtest.Until(t, "the group accepts a change", soon, func() bool { return through.undrain(id) == nil })
		return
	}
	leaders := func() (n int) {
		for _, s := range all {
			n += strings.Count(s.out.String(), "this replica leads the group")
		}
		return n
	}
	initial := leaders()
	time.Sleep(time.Minute)
	settled := leaders()
	patient.CloseIdleConnections() // A replica closes them after a minute, and Go does not repeat a POST.
	var took []time.Duration
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Second / 2) {
		began := time.Now()
		if err := through.undrain(id); err != nil {
			t.Errorf("a change: %v", err)
		}
		took = append(took, time.Since(began))
	}
	row(t, name, "%d new leaders in the first minute, %d in the second; %d changes, p50 %v, max %v", settled-initial,
		leaders()-settled, len(took), quantile(took, .5), quantile(took, 1))
	if leaders() != settled {
		t.Error("the group has not settled")
	}
}
