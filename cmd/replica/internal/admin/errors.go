package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// Errorf returns an error that a handler answers with an HTTP status. Any other error with a method HTTPStatus has the
// same effect, and all the rest are answered with 500.
func Errorf(status int, format string, args ...any) error {
	return statusError{fmt.Errorf(format, args...), status}
}

type statusError struct {
	error
	status int
}

func (e statusError) HTTPStatus() int { return e.status }
func (e statusError) Unwrap() error   { return e.error }

func statusOf(err error) int {
	var known interface{ HTTPStatus() int }
	if errors.As(err, &known) {
		return known.HTTPStatus()
	}
	return http.StatusInternalServerError
}

// acceptsJSON reports whether a client names JSON in its header Accept. A wildcard does not count: the command lines of
// earlier releases print an error's body as it is.
func acceptsJSON(h http.Header) bool {
	for entry := range strings.SplitSeq(strings.Join(h.Values("Accept"), ","), ",") {
		if kind, parameters, err := mime.ParseMediaType(entry); err == nil && kind == jsonType {
			weight, err := strconv.ParseFloat(parameters["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

// jsonErrors converts errors in plain text to api.Error, so that those of net/http and of Raw handlers are covered too.
type jsonErrors struct {
	http.ResponseWriter
	status  int // of the error that is being written, 0 = none
	message strings.Builder
}

// WriteHeader implements http.ResponseWriter.
func (w *jsonErrors) WriteHeader(status int) {
	if status >= http.StatusBadRequest && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		w.status = status
		w.Header().Set("Content-Type", jsonType)
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *jsonErrors) Write(b []byte) (int, error) {
	if w.status != 0 {
		return w.message.Write(b)
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *jsonErrors) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// finish sends the error, if there is one.
func (w *jsonErrors) finish() {
	if w.status != 0 {
		_ = json.NewEncoder(w.ResponseWriter).Encode(api.Error{APIVersion: api.Version, Kind: "Error", Code: w.status,
			Reason:  strings.ReplaceAll(http.StatusText(w.status), " ", ""),
			Message: strings.TrimSpace(w.message.String())})
	}
}
