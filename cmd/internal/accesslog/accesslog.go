// Package accesslog reads requests from the text or JSON access logs of Fleetgate's Envoys and of ingress-nginx. It
// detects the format of each line separately, because logs are often collected from several pods.
package accesslog

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Request describes the request and response in one log line. Fields that the line lacks are empty.
type Request struct {
	Method string `json:"method"`
	Target string `json:"target"`           // path and query
	Host   string `json:"host,omitempty"`   // in lower case; may have a port
	Scheme string `json:"scheme,omitempty"` // http or https
	Client string `json:"client,omitempty"` // IP address
	// Route is the Fleetgate route that handled the request, as "Kind namespace/name".
	Route string `json:"route,omitempty"`
	// Nginx describes how ingress-nginx handled the request. It is zero for a line from Fleetgate.
	Nginx Nginx `json:"nginx,omitzero"`
}

// Nginx describes how ingress-nginx handled a request.
type Nginx struct {
	Status    int    `json:"status"`
	Upstream  string `json:"upstream,omitempty"` // NAMESPACE-SERVICE-PORT, or DefaultUpstream
	Canary    string `json:"canary,omitempty"`   // the canary upstream that nginx chose instead
	Forwarded bool   `json:"forwarded,omitempty"`
	// StatusOnly means that only Status is reliable: the line does not show whether nginx or a backend responded, or
	// which backend.
	StatusOnly bool `json:"statusOnly,omitempty"`
}

// DefaultUpstream is the upstream of the requests that no Ingress matches.
const DefaultUpstream = "upstream-default-backend"

// Entry represents all log lines that have the same request.
type Entry struct {
	Request
	Line  int `json:"line"` // number of the first of these lines
	Count int `json:"count"`
}

// Summary counts the lines of a log. Empty lines and the proxies' own diagnostic messages count only in Lines.
type Summary struct {
	Lines      int     `json:"lines"`
	Requests   int     `json:"requests"`
	Unreadable int     `json:"unreadable"`
	Faults     []Fault `json:"faults,omitempty"` // one for each reason
}

// Incomplete reports whether more than a tenth of the requests may have been lost in unreadable lines. Lines in a known
// format that hold an invalid request do not count as lost, because vulnerability scanners cause many of them.
func (s *Summary) Incomplete() bool {
	lost := 0
	for _, f := range s.Faults {
		if f.Reason != errInvalidRequest.Error() && f.Reason != errInvalidHost.Error() {
			lost += f.Count
		}
	}
	return lost*10 > lost+s.Requests
}

// Fault groups the lines that are unreadable for the same reason.
type Fault struct {
	Reason string `json:"reason"`
	Count  int    `json:"count"`
	Lines  []int  `json:"lines"` // the first maxFaultLines line numbers
}

// Log is the content of an access log.
type Log struct {
	Summary
	Entries []Entry
}

// Size limits for reading a log.
const (
	MaxEntries              = 2_000_000
	maxDistinctRequestBytes = 1 << 30 // total size of the distinct requests
	maxLineBytes            = 64 << 10
	maxFaultLines           = 20
)

var errLineTooLong = errors.New("longer than 64 KiB")

// Read reads a log, which may be compressed with gzip. It calls progress with the number of each line.
func Read(from io.Reader, progress func(lines int)) (*Log, error) {
	in, err := newDecodingReader(from)
	if err != nil {
		return nil, err
	}
	l := logBuilder{entryIndexes: map[Request]int{}}
	for {
		line, err := readLine(in)
		if errors.Is(err, io.EOF) {
			return &l.Log, nil
		}
		l.Lines++
		switch {
		case errors.Is(err, errLineTooLong):
			l.recordFault(err)
		case err != nil:
			return nil, fmt.Errorf("line %d: %w", l.Lines, err)
		case line != "":
			l.add(line)
		}
		if len(l.Entries) > MaxEntries || l.distinctRequestBytes > maxDistinctRequestBytes {
			return nil, fmt.Errorf("line %d: the limit is %d different requests, or 1 GiB of them: replay a part of "+
				"the log", l.Lines, MaxEntries)
		}
		progress(l.Lines)
	}
}

// newDecodingReader returns a reader that decompresses gzip and decodes UTF-16, in which PowerShell saves output.
func newDecodingReader(from io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReader(from)
	from = in
	if magic, _ := in.Peek(2); bytes.Equal(magic, []byte{0x1f, 0x8b}) {
		var err error
		if from, err = gzip.NewReader(in); err != nil {
			return nil, err
		}
	}
	from = transform.NewReader(from, unicode.BOMOverride(encoding.Nop.NewDecoder()))
	return bufio.NewReaderSize(from, maxLineBytes), nil
}

// readLine returns the next line without surrounding white space. If the line is too long, readLine skips it and
// returns errLineTooLong.
func readLine(in *bufio.Reader) (string, error) {
	line, more, err := in.ReadLine()
	if !more {
		return strings.Trim(string(line), " \t\r\ufeff"), err
	}
	for more && err == nil {
		_, more, err = in.ReadLine()
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = errLineTooLong
	}
	return "", err
}

// logBuilder builds a Log.
type logBuilder struct {
	Log
	entryIndexes         map[Request]int // index of each request in Entries
	distinctRequestBytes int
}

func (l *logBuilder) add(line string) {
	r, err := parse(line)
	if errors.Is(err, errNotRequest) {
		return
	}
	if err != nil {
		l.recordFault(err)
		return
	}
	l.Requests++
	at, known := l.entryIndexes[r]
	if !known {
		at = len(l.Entries)
		l.entryIndexes[r], l.Entries, l.distinctRequestBytes = at, append(l.Entries, Entry{Request: r, Line: l.Lines}),
			l.distinctRequestBytes+len(line)
	}
	l.Entries[at].Count++
}

func (l *logBuilder) recordFault(why error) {
	l.Unreadable++
	at := 0
	for at < len(l.Faults) && l.Faults[at].Reason != why.Error() {
		at++
	}
	if at == len(l.Faults) {
		l.Faults = append(l.Faults, Fault{Reason: why.Error()})
	}
	f := &l.Faults[at]
	f.Count++
	if len(f.Lines) < maxFaultLines {
		f.Lines = append(f.Lines, l.Lines)
	}
}
