package format

import "testing"

type leaf struct {
	Old   string
	Login *string `level:"3"`
}

type tree struct {
	Stamp    int `level:"2"`
	Leaves   []leaf
	ByName   map[string]*leaf
	Children []tree
}

func TestNeeds(t *testing.T) {
	login := new("")
	for name, c := range map[string]struct {
		value any
		want  int
	}{
		"nothing":                    {nil, 1},
		"a nil pointer":              {(*tree)(nil), 1},
		"only old fields":            {tree{Leaves: []leaf{{Old: "a"}}, ByName: map[string]*leaf{"a": nil}}, 1},
		"a new field":                {&tree{Stamp: 1}, 2},
		"a new field in a list":      {tree{Stamp: 1, Leaves: []leaf{{}, {Login: login}}}, 3},
		"a new field in a map":       {tree{ByName: map[string]*leaf{"a": {Login: login}}}, 3},
		"a new field in a recursion": {tree{Children: []tree{{Children: []tree{{Stamp: 1}}}}}, 2},
	} {
		if got := Needs(c.value); got != c.want {
			t.Errorf("%s needs level %d, want %d", name, got, c.want)
		}
	}
}

func TestWhoReportsNothingSupportsTheOldestLevel(t *testing.T) {
	for text, want := range map[string]int{"": 1, "0": 1, "-4": 1, "x": 1, "99999999999999999999": 1, "2": 2} {
		if got := Parse(text); got != want {
			t.Errorf("%q means level %d, want %d", text, got, want)
		}
	}
}
