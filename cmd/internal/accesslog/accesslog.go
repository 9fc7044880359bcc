// Package accesslog reads the requests in the access logs of Fleetgate's Envoys and of ingress-nginx, as text or JSON.
// The format is recognized line by line, because logs are often collected from several pods.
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

// Request is what a line says about a request and its answer. A field that the line lacks is empty.
type Request struct {
	Method string `json:"method"`
	Target string `json:"target"`           // path and query
	Host   string `json:"host,omitempty"`   // in lower case; may have a port
	Scheme string `json:"scheme,omitempty"` // http or https
	Client string `json:"client,omitempty"` // IP address
	// Route is the route that answered in Fleetgate, as "Kind namespace/name".
	Route string `json:"route,omitempty"`
	// Nginx is what ingress-nginx did. It is zero in a line of Fleetgate.
	Nginx Nginx `json:"nginx,omitzero"`
}

// Nginx is what ingress-nginx did with a request.
type Nginx struct {
	Status    int    `json:"status"`
	Upstream  string `json:"upstream,omitempty"` // NAMESPACE-SERVICE-PORT, or DefaultUpstream
	Canary    string `json:"canary,omitempty"`   // the upstream that it chose instead
	Forwarded bool   `json:"forwarded,omitempty"`
	// StatusOnly means that the line does not say whether nginx answered by itself, or which backend did.
	StatusOnly bool `json:"statusOnly,omitempty"`
}

// DefaultUpstream is the upstream of the requests that no Ingress matches.
const DefaultUpstream = "upstream-default-backend"

// Entry stands for all lines that have the same request.
type Entry struct {
	Request
	Line  int `json:"line"` // the first of them
	Count int `json:"count"`
}

// Summary counts the lines of a log. Empty lines, and the messages of the programs, count only in Lines.
type Summary struct {
	Lines      int     `json:"lines"`
	Requests   int     `json:"requests"`
	Unreadable int     `json:"unreadable"`
	Faults     []Fault `json:"faults,omitempty"` // one for each reason
}

// Incomplete reports whether more than a tenth of the requests may have been lost in unreadable lines. A line in a
// known format that has no valid request does not count: scanners cause many of those.
func (s *Summary) Incomplete() bool {
	lost := 0
	for _, f := range s.Faults {
		if f.Reason != errRequest.Error() && f.Reason != errHost.Error() {
			lost += f.Count
		}
	}
	return lost*10 > lost+s.Requests
}

// Fault is a reason for which lines cannot be read.
type Fault struct {
	Reason string `json:"reason"`
	Count  int    `json:"count"`
	Lines  []int  `json:"lines"` // the first maxNamed
}

// Log is the content of an access log.
type Log struct {
	Summary
	Entries []Entry
}

// The limits of a log.
const (
	MaxEntries = 2_000_000
	maxBytes   = 1 << 30 // total size of the distinct requests
	maxLine    = 64 << 10
	maxNamed   = 20
)

var errLong = errors.New("longer than 64 KiB")

// Read reads a log, which may be compressed with gzip. It calls progress with the number of each line.
func Read(from io.Reader, progress func(lines int)) (*Log, error) {
	in, err := decoded(from)
	if err != nil {
		return nil, err
	}
	l := collector{seen: map[Request]int{}}
	for {
		line, err := readLine(in)
		if errors.Is(err, io.EOF) {
			return &l.Log, nil
		}
		l.Lines++
		switch {
		case errors.Is(err, errLong):
			l.fault(err)
		case err != nil:
			return nil, fmt.Errorf("line %d: %w", l.Lines, err)
		case line != "":
			l.add(line)
		}
		if len(l.Entries) > MaxEntries || l.bytes > maxBytes {
			return nil, fmt.Errorf("line %d: the limit is %d different requests, or 1 GiB of them: replay a part of "+
				"the log", l.Lines, MaxEntries)
		}
		progress(l.Lines)
	}
}

// decoded undoes gzip, and the UTF-16 in which PowerShell saves output.
func decoded(from io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReader(from)
	from = in
	if magic, _ := in.Peek(2); bytes.Equal(magic, []byte{0x1f, 0x8b}) {
		var err error
		if from, err = gzip.NewReader(in); err != nil {
			return nil, err
		}
	}
	return bufio.NewReaderSize(transform.NewReader(from, unicode.BOMOverride(encoding.Nop.NewDecoder())), maxLine), nil
}

// readLine returns the next line without the white space around it. It skips one that is too long.
func readLine(in *bufio.Reader) (string, error) {
	line, more, err := in.ReadLine()
	if !more {
		return strings.Trim(string(line), " \t\r\ufeff"), err
	}
	for more && err == nil {
		_, more, err = in.ReadLine()
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = errLong
	}
	return "", err
}

// collector builds a Log.
type collector struct {
	Log
	seen  map[Request]int // index in Entries
	bytes int
}

func (l *collector) add(line string) {
	r, err := parse(line)
	if errors.Is(err, errOther) {
		return
	}
	if err != nil {
		l.fault(err)
		return
	}
	l.Requests++
	at, known := l.seen[r]
	if !known {
		at = len(l.Entries)
		l.seen[r], l.Entries, l.bytes = at, append(l.Entries, Entry{Request: r, Line: l.Lines}), l.bytes+len(line)
	}
	l.Entries[at].Count++
}

func (l *collector) fault(why error) {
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
	if len(f.Lines) < maxNamed {
		f.Lines = append(f.Lines, l.Lines)
	}
}
