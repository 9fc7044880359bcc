// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// visitors are clients that find a hostname in DNS.
type visitors struct {
	requests
	bench
	host    string
	reached map[string]int // the requests to each address; guarded by mu
}

// visit starts clients, which together send rps requests a second.
func (b bench) visit(host string, rps int, ttl time.Duration) *visitors {
	const clients = 10
	ctx, stop := context.WithCancel(b.Context())
	v := &visitors{bench: b, host: host, reached: map[string]int{}}
	v.began, v.stop, v.news = time.Now(), stop, sync.NewCond(&v.mu)
	for i := range time.Duration(clients) {
		v.work.Go(func() {
			select {
			case <-ctx.Done():
			case <-time.After(ttl * i / clients): // so that their caches expire at different times
				v.browse(ctx, clients*time.Second/time.Duration(rps))
			}
		})
	}
	return v
}

// browse is one client. It keeps the addresses for their whole TTL, and uses them in turn. Each request has a new
// connection and a single attempt, so one address that does not serve fails the test.
func (v *visitors) browse(ctx context.Context, pause time.Duration) {
	var cached []string
	var expires time.Time
	pace := time.Tick(pause)
	for n := 0; ctx.Err() == nil; n++ {
		<-pace
		if now := time.Now(); now.After(expires) {
			addresses, ttl, err := v.queries(v.Context(), v.host)
			if err != nil || len(addresses) == 0 {
				v.note(v.host, fmt.Sprint("no address: ", err))
				continue
			}
			cached, expires = addresses, now.Add(ttl)
		}
		v.get(cached[n%len(cached)])
	}
}

func (v *visitors) get(address string) {
	v.mu.Lock()
	v.reached[address]++
	v.mu.Unlock()
	ctx, cancel := context.WithTimeout(v.Context(), 30*time.Second)
	defer cancel()
	wrong := ""
	if r, body, err := v.curl(ctx, address+":8080", v.host); err != nil {
		wrong = err.Error()
	} else if !isWelcome(r, body, nil) {
		wrong = fmt.Sprintf("%s: %.200s", r.Status, body)
	}
	v.note(address, wrong)
}

// at returns how many requests have gone to an address.
func (v *visitors) at(address string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.reached[address]
}

// probes asks for a bare address ten times a second, as the health check of a load balancer does.
func (b bench) probes(address string) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var probing sync.WaitGroup
	probing.Go(func() {
		for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
			_, _, _ = b.curl(ctx, address+":8080", address)
		}
	})
	return func() { cancel(); probing.Wait() }
}
