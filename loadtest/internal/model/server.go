// SPDX-License-Identifier: Apache-2.0

// Package model simulates a model server, and has a client for it. The server speaks OpenAI's API for completions,
// and reports its load as vLLM does. It computes nothing: a request waits for a slot, and then gets tokens at a fixed
// pace. So it has the queue of a real server, but no prefix cache, and a full batch does not slow it down.
package model

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// Port is the port of the server in a pod.
	Port = "8000"
	// Slots is the number of requests that run at once. Further requests wait in the order of their arrival.
	Slots = 4
	// TokenTime is the time that each token takes.
	TokenTime = 20 * time.Millisecond
)

const (
	idHeader     = "X-Simulated-Id"     // A client names its request with it. Envoy may replace X-Request-Id.
	statusHeader = "X-Simulated-Status" // A client asks for an error with it.
	podHeader    = "X-Pod"              // It names the server that answers.
	hashHeader   = "X-Body-Sha256"      // It has the hash of the body that the server got.

	completionsPath = "/v1/completions"
	lastEvent       = "data: [DONE]"
	maxBody         = 16 << 20
)

// completionRequest is the body of a request.
type completionRequest struct {
	MaxTokens int    `json:"max_tokens"`
	Model     string `json:"model"`
	Prompt    string `json:"prompt"`
	Stream    bool   `json:"stream"`
}

// Arrival is the answer to any call other than a completion.
type Arrival struct {
	Path, Body string
	Picked     string // It is the endpoint that a picker has named, or empty.
}

type server struct {
	pod      string
	received *log.Logger
	running  chan struct{} // It has an element for each slot in use.
	waiting  atomic.Int64
}

// NewServer returns a server. It writes a line with a request's ID to received as soon as it has the headers.
func NewServer(pod string, received io.Writer) http.Handler {
	s := &server{pod: pod, received: log.New(received, "", 0), running: make(chan struct{}, Slots)}
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+completionsPath, s.complete)
	mux.HandleFunc("GET /metrics", s.metrics)
	mux.HandleFunc("/", s.describe)
	return mux
}

func (s *server) complete(w http.ResponseWriter, r *http.Request) {
	s.received.Println(r.Header.Get(idHeader))
	w.Header().Set(podHeader, s.pod)
	request := completionRequest{MaxTokens: 16}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err == nil {
		err = json.Unmarshal(body, &request)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set(hashHeader, hash(body))
	if status, _ := strconv.Atoi(r.Header.Get(statusHeader)); status >= 400 && status < 600 {
		http.Error(w, "the request asked for this status", status)
		return
	}
	if !s.takeSlot(r.Context()) {
		return
	}
	defer func() { <-s.running }()
	generate(r.Context(), w, request)
}

// describe answers any other call with a description of the request, after the time that a few tokens take.
func (s *server) describe(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	time.Sleep(5 * TokenTime)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(Arrival{Path: r.URL.Path, Body: string(body),
		Picked: r.Header.Get("X-Gateway-Destination-Endpoint")})
}

func hash(body []byte) string { return fmt.Sprintf("%x", sha256.Sum256(body)) }

// takeSlot waits in the queue. It returns false if the client leaves first.
func (s *server) takeSlot(ctx context.Context) bool {
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	select {
	case s.running <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// generate writes each token as an event, or all tokens at the end. A failed write cancels ctx.
func generate(ctx context.Context, w http.ResponseWriter, request completionRequest) {
	const token, completion = " word", `{"object":"text_completion","choices":[{"index":0,"text":%q}]}`
	w.Header().Set("Content-Type", "application/json")
	if request.Stream {
		w.Header().Set("Content-Type", "text/event-stream")
	}
	due := time.Now()
	for range request.MaxTokens {
		due = due.Add(TokenTime) // Unlike a ticker, this catches up, so a busy machine does not lower the capacity.
		select {
		case <-time.After(time.Until(due)):
		case <-ctx.Done():
			return
		}
		if request.Stream {
			_, _ = fmt.Fprintf(w, "data: "+completion+"\n\n", token)
			_ = http.NewResponseController(w).Flush()
		}
	}
	if request.Stream {
		_, _ = io.WriteString(w, lastEvent+"\n\n")
	} else {
		_, _ = fmt.Fprintf(w, completion+"\n", strings.Repeat(token, max(0, request.MaxTokens)))
	}
}

// metrics reports the share of the slots in use as the usage of the KV cache.
func (s *server) metrics(w http.ResponseWriter, _ *http.Request) {
	gauge := func(name, labels string, value any) {
		_, _ = fmt.Fprintf(w, "# TYPE vllm:%[1]s gauge\nvllm:%[1]s%s %v\n", name, labels, value)
	}
	gauge("num_requests_waiting", "", s.waiting.Load())
	gauge("num_requests_running", "", len(s.running))
	gauge("kv_cache_usage_perc", "", float64(len(s.running))/Slots)
	gauge("cache_config_info", `{block_size="16",num_gpu_blocks="1024"}`, 1)
}
