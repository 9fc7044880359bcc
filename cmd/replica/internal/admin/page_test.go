package admin

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestPagesOfAViewHaveEachObjectOnce: between two pages, other objects come and go.
func TestPagesOfAViewHaveEachObjectOnce(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		sizes, limit := []int{random.IntN(8), random.IntN(8), random.IntN(8)}, 1+random.IntN(5)
		var want, got []string
		for list, size := range sizes {
			for i := range size {
				want = append(want, fmt.Sprint(list, "/", i))
			}
		}
		for q := (api.Query{Limit: limit}); ; {
			parsed, err := api.ParseQuery(q.Encode())
			if err != nil {
				t.Fatal(err)
			}
			names, next := pageOf(parsed, sizes, random)
			if len(names) > limit || next != "" && len(names) < limit {
				t.Fatalf("seed %d: a page of %d is %q, and continues at %q", seed, limit, names, next)
			}
			got = append(got, slices.DeleteFunc(names, func(n string) bool {
				return strings.HasSuffix(n, "-brief")
			})...)
			q.Continue = next
			if next == "" {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: the pages have %q, want %q", seed, got, want)
		}
	}
}

// pageOf returns a page of unsorted lists. Each also has objects that exist only now, and some that are not selected.
func pageOf(q api.Query, sizes []int, random *rand.Rand) (names []string, next string) {
	page := NewPage(q)
	for list, size := range sizes {
		keys := []record.Key{{Name: fmt.Sprint(random.IntN(8), "-brief")}, {Name: fmt.Sprint(random.IntN(8), "-other")}}
		for i := range size {
			keys = append(keys, record.Key{Name: fmt.Sprint(i)})
		}
		for k := range page.Keys(func() []record.Key { return keys }) {
			if !strings.HasSuffix(k.Name, "-other") {
				names = append(names, fmt.Sprint(list, "/", k.Name))
				page.MarkAdded()
			}
		}
	}
	return names, page.ContinueToken()
}

// TestPagesOfTheHistory follows the header Link. Several entries share an index, and new ones are added meanwhile.
func TestPagesOfTheHistory(t *testing.T) {
	db, do := newStore(t)
	do(store.Command{Table: &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "east", Owner: "a", Epoch: 1}}}})
	create := func(namespace string, names ...string) {
		put := &store.PutCommand{Proposer: "a", Shard: 1, Epoch: 1, Seq: db.Applied()}
		for _, name := range names {
			put.Ops = append(put.Ops, store.Op{Content: &store.Content{Payload: payloadFor(t, record.Route{})},
				Key: record.Key{Cluster: "east", Namespace: namespace, Kind: record.KindRoute,
					Name: "HTTPRoute/" + name}})
		}
		do(store.Command{Put: put})
	}
	create("shop", "a", "b", "c")
	create("other", "x")
	create("shop", "d", "e", "f")
	s := serverOf(nil, Endpoint{Route: "GET /v1/history",
		Parameters: Parameters{{Name: "namespace"}, {Name: "limit"}, {Name: "continue"}},
		Handler:    Paged(api.ParseHistoryQuery, Inspector{Store: db}.History)})
	got := ""
	for next := "/v1/history?namespace=shop&limit=2"; next != "" && len(got) < 100; got += "." {
		w := ask(t.Context(), s, "GET "+next, "")
		var page []api.Change
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil {
			t.Fatalf("%s: %s", next, w.Body)
		}
		for _, c := range page {
			got += c.Name
		}
		next = strings.TrimSuffix(strings.TrimPrefix(w.Header().Get("Link"), "<"), `>; rel="next"`)
		create("shop", "new"+got)
	}
	if want := "fe.dc.ba."; got != want {
		t.Errorf("the pages are %s, want %s", got, want)
	}
}

func TestInvalidPagesAreRefused(t *testing.T) {
	for _, parameters := range []string{"limit=-1", "limit=many", "continue=%21", "continue=e30"} {
		_, ofView := api.ParseQuery(parameters)
		if _, ofHistory := api.ParseHistoryQuery(parameters); ofView == nil || ofHistory == nil {
			t.Errorf("%s: the view says %v, the history %v", parameters, ofView, ofHistory)
		}
	}
}
