package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// Stream is like Change, but for bodies that do not fit in memory. It calls send to write the request body, once for
// each replica that it tries. The caller must close the returned response body.
func (c *Client) Stream(ctx context.Context, path, contentType string, send func(io.Writer) error) (io.ReadCloser,
	error) {
	client, err := c.connect(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotReached, err)
	}
	var errs []error
	answered := false
	for _, server := range c.Servers {
		url := c.baseURL(server) + path
		resp, err := postStreamedBody(ctx, client, url, c.changeHeader(contentType), send)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if resp.StatusCode/100 == 2 {
			return resp.Body, nil
		}
		why, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
		_ = resp.Body.Close()
		err = statusError(url, resp, why)
		if errors.As(err, new(Refusal)) {
			return nil, err
		}
		errs, answered = append(errs, err), true
	}
	if !answered {
		return nil, fmt.Errorf("%w: %w", ErrNotReached, errors.Join(errs...))
	}
	return nil, errors.Join(errs...)
}

func postStreamedBody(ctx context.Context, client *http.Client, url string, header http.Header,
	send func(io.Writer) error) (
	*http.Response, error) {
	body, w := io.Pipe()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, body)
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", url, err)
	}
	req.Header = header
	go func() { _ = w.CloseWithError(send(w)) }() // The goroutine ends at the latest when Do closes the body.
	return client.Do(req)
}
