// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
)

// The JSON paths of a body may total freePathBytes, plus pathBytesPerByte for each byte of the body. Each rule folds
// the case of each path, which is foldingWeight times slower for a path that is not ASCII.
const (
	freePathBytes    = 96 << 10
	pathBytesPerByte = 8
	foldingWeight    = 8
)

var (
	errTooManyValues = errors.New("too many values")
	// jsonPath matches the names that rule 200109 hides from the Core Rule Set.
	jsonPath = regexp.MustCompile(`(?i)^json\.`)
	// foldLikeGo replaces the two non-ASCII letters that Go's JSON decoder treats as ASCII letters in a key.
	foldLikeGo = strings.NewReplacer("\u017f", "s", "\u212a", "k")
)

// arguments is Coraza's collection of arguments. Rules about all arguments see only the name of an alias.
type arguments interface {
	Add(name, value string)
	AddAlias(name, value string)
}

// jsonWalker turns each JSON value into an argument that is named by its path, such as json.items.0.title, as Coraza
// does. But paths repeat their keys, and scanning them can cost a hundred times more than scanning the body. So each
// distinct key also becomes a name without a value, such as json-title, and the Core Rule Set scans only those names.
type jsonWalker struct {
	*json.Decoder
	args        arguments
	keys, added map[string]bool // the keys and the values so far
	// These fields hold the remaining budget of the body.
	depth, values, lists, bytes int
}

func parseJSON(body []byte, v plugintypes.TransactionVariables, o plugintypes.BodyProcessorOptions) error {
	w := &jsonWalker{Decoder: json.NewDecoder(bytes.NewReader(body)), keys: map[string]bool{},
		added: map[string]bool{}, depth: o.RequestBodyRecursionLimit, values: o.ArgumentLimit, lists: o.ArgumentLimit,
		bytes: min(freePathBytes+pathBytesPerByte*len(body), 1<<20)}
	w.UseNumber()
	w.args = v.ArgsPost().(arguments)
	for _, name := range v.ArgsGetNames().FindRegex(jsonPath) { // Rule 200109 must not hide query arguments.
		w.addKey(name.Value())
	}
	v.TX().Set("json_request_body", []string{string(body)}) // The operator @validateSchema reads it.
	for isFirst := true; ; isFirst = false {
		token, err := w.Token()
		if errors.Is(err, io.EOF) && !isFirst {
			return nil
		}
		path := "json"
		if _, isContainer := token.(json.Delim); !isContainer {
			path = "json.0"
		}
		if err == nil {
			err = w.walk(token, []byte(path), "")
		}
		if errors.Is(err, errTooManyValues) {
			set(v.ArgumentsLimitReached(), "1")
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// walk adds the value that begins with a token.
func (w *jsonWalker) walk(token json.Token, path []byte, key string) error {
	if _, isContainer := token.(json.Delim); !isContainer {
		if token == nil {
			token = ""
		}
		return w.add(path, fmt.Sprint(token), &w.values)
	}
	w.depth--
	if w.depth < 0 {
		return errors.New("the JSON is nested too deeply")
	}
	isList, length := token == json.Delim('['), 0
	for ; w.More(); length++ {
		if err := w.walkMember(isList, length, path, key); err != nil {
			return err
		}
	}
	w.depth++
	if _, err := w.Token(); err != nil || !isList || length == 0 {
		return err
	}
	return w.add(path, strconv.Itoa(length), &w.lists)
}

func (w *jsonWalker) walkMember(inList bool, index int, path []byte, parent string) error {
	key := strconv.Itoa(index)
	if !inList {
		token, err := w.Token()
		if err != nil {
			return err
		}
		key, _ = token.(string)
		key = foldLikeGo.Replace(key)
		if parent == "constructor" { // Only this pair of keys is an attack although each key alone is harmless.
			w.addKey(parent + "." + key)
		} else {
			w.addKey(key)
		}
	}
	token, err := w.Token()
	if err != nil {
		return err
	}
	return w.walk(token, append(append(path, '.'), key...), key)
}

func (w *jsonWalker) addKey(key string) {
	if !w.keys[key] {
		w.keys[key] = true
		w.args.AddAlias("json-"+key, "")
	}
}

func (w *jsonWalker) add(path []byte, value string, left *int) error {
	weight := 1
	if utf8.RuneCount(path) < len(path) {
		weight = foldingWeight
	}
	*left, w.bytes = *left-1, w.bytes-weight*len(path)
	switch {
	case *left < 0:
		return errTooManyValues
	case w.bytes < 0:
		return errors.New("the paths of the JSON are too long")
	}
	// Such a short value is cheap to send but costly to scan, so only rules that name it see its repetitions.
	if len(value) <= 2 && w.added[value] {
		w.args.AddAlias(string(path), value)
		return nil
	}
	w.added[value] = true
	w.args.Add(string(path), value)
	return nil
}
