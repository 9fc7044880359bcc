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

func httpStatusOf(err error) int {
	var known interface{ HTTPStatus() int }
	if errors.As(err, &known) {
		return known.HTTPStatus()
	}
	return http.StatusInternalServerError
}

// acceptsJSON reports whether the Accept header lists JSON explicitly, so that errors may be sent as JSON. A wildcard
// does not count, because the CLIs of earlier releases print the body of an error verbatim, and need plain text.
func acceptsJSON(h http.Header) bool {
	for entry := range strings.SplitSeq(strings.Join(h.Values("Accept"), ","), ",") {
		if kind, parameters, err := mime.ParseMediaType(entry); err == nil && kind == jsonMediaType {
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
	errorStatus int // status of the error being written, or 0 if there is none
	message     strings.Builder
}

// WriteHeader implements http.ResponseWriter.
func (w *jsonErrorWriter) WriteHeader(status int) {
	if status >= http.StatusBadRequest && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		w.errorStatus = status
		w.Header().Set("Content-Type", jsonMediaType)
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *jsonErrorWriter) Write(b []byte) (int, error) {
	if w.errorStatus != 0 {
		return w.message.Write(b)
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (w *jsonErrorWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// flushError writes the buffered error message as JSON, if the response is an error.
func (w *jsonErrorWriter) flushError() {
	if w.errorStatus != 0 {
		_ = json.NewEncoder(w.ResponseWriter).Encode(api.Error{APIVersion: api.Version, Kind: "Error", Code: w.errorStatus,
			Reason:  strings.ReplaceAll(http.StatusText(w.errorStatus), " ", ""),
			Message: strings.TrimSpace(w.message.String())})
	}
}
