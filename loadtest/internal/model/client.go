// SPDX-License-Identifier: Apache-2.0

package model

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// ErrDamaged means that a server has accepted a body that the client has not sent.
var ErrDamaged = errors.New("the server got another body")

// Client sends completions to a server, or to a Gateway in front of servers.
type Client struct {
	Transport http.RoundTripper
	Address   string // It has the form HOST:PORT.
	Host      string // It replaces Address in the header Host, unless it is empty.
}

// Request describes a completion.
type Request struct {
	ID          string // The server logs it. The prompt begins with it, so that prompts share no prefix.
	PromptBytes int    // The prompt has at least this length.
	Tokens      int
	Buffered    bool   // The server sends nothing until it has all tokens.
	Status      int    // The server answers with this error, unless it is 0.
	Pause       func() // It is called in the middle of the upload, unless it is nil.
}

// Response is what came back, even if the request failed.
type Response struct {
	Status     int
	Pod        string        // It is empty unless a model server answered.
	FirstEvent time.Duration // It counts from the start of the request.
}

// Complete sends a request once. It returns an error unless the status is 200, the server got the body unchanged, and
// the whole answer arrived.
func (c Client) Complete(ctx context.Context, r Request) (Response, error) {
	body, err := json.Marshal(completionRequest{Model: "simulated", MaxTokens: r.Tokens, Stream: !r.Buffered,
		Prompt: r.ID + strings.Repeat(" abc", r.PromptBytes/4+1)})
	if err != nil {
		return Response{}, err
	}
	request, err := http.NewRequestWithContext(ctx, "POST", "http://"+c.Address+completionsPath, bytes.NewReader(body))
	if err != nil {
		return Response{}, err
	}
	if r.Pause != nil {
		half := io.LimitReader(request.Body, request.ContentLength/2)
		request.Body = io.NopCloser(io.MultiReader(half, pause(r.Pause), request.Body))
	}
	request.Host = c.Host
	request.Header = http.Header{"Content-Type": {"application/json"}, idHeader: {r.ID},
		statusHeader: {strconv.Itoa(r.Status)}}
	began := time.Now()
	answer, err := c.Transport.RoundTrip(request)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = answer.Body.Close() }()
	response := Response{Status: answer.StatusCode, Pod: answer.Header.Get(podHeader)}
	switch {
	case answer.StatusCode != http.StatusOK:
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 300))
		err = fmt.Errorf("status %d: %q", answer.StatusCode, text)
	case answer.Header.Get(hashHeader) != hash(body):
		err = ErrDamaged
	case r.Buffered:
		err = json.NewDecoder(answer.Body).Decode(new(any))
	default:
		response.FirstEvent, err = readEvents(answer.Body, r.Tokens, began)
	}
	return response, err
}

// pause is an empty reader that calls a function.
type pause func()

func (p pause) Read([]byte) (int, error) {
	p()
	return 0, io.EOF
}

// readEvents reads a stream that must have so many tokens, and returns the time from began to its first event.
func readEvents(stream io.Reader, tokens int, began time.Time) (first time.Duration, err error) {
	lines, events, last := bufio.NewScanner(stream), 0, ""
	for lines.Scan() {
		if !strings.HasPrefix(lines.Text(), "data: ") {
			continue
		}
		if events == 0 {
			first = time.Since(began)
		}
		events, last = events+1, lines.Text()
	}
	if events != tokens+1 || last != lastEvent {
		err = fmt.Errorf("the stream ended after %d of %d events", events, tokens+1)
	}
	return first, errors.Join(err, lines.Err())
}
