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

// Errorf returns an error that makes a handler respond with the given HTTP status. Any error with an HTTPStatus method
// has the same effect. All other errors result in status 500.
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

// acceptsJSON reports whether the Accept header lists JSON explicitly. A wildcard does not count, because the CLIs of
// earlier releases print the body of an error verbatim.
func acceptsJSON(h http.Header) bool {
	for entry := range strings.SplitSeq(strings.Join(h.Values("Accept"), ","), ",") {
		if kind, parameters, err := mime.ParseMediaType(entry); err == nil && kind == jsonType {
			weight, err := strconv.ParseFloat(parameters["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

// jsonErrorWriter converts plain-text error responses to api.Error. This also covers the errors that net/http and Raw
// handlers write.
type jsonErrorWriter struct {
	http.ResponseWriter
	status  int // status of the error being written, or 0 if there is none
	message strings.Builder
}

// WriteHeader implements http.ResponseWriter.
func (w *jsonErrorWriter) WriteHeader(status int) {
	if status >= http.StatusBadRequest && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		w.status = status
		w.Header().Set("Content-Type", jsonType)
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *jsonErrorWriter) Write(b []byte) (int, error) {
	if w.status != 0 {
		return w.message.Write(b)
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (w *jsonErrorWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// finish sends the error, if there is one.
func (w *jsonErrorWriter) finish() {
	if w.status != 0 {
		_ = json.NewEncoder(w.ResponseWriter).Encode(api.Error{APIVersion: api.Version, Kind: "Error", Code: w.status,
			Reason:  strings.ReplaceAll(http.StatusText(w.status), " ", ""),
			Message: strings.TrimSpace(w.message.String())})
	}
}
