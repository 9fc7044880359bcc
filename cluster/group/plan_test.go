package group

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestRefusalIsNoGrantedPreVote(t *testing.T) {
	if strings.Contains(errNoMember.Error(), "unexpected command") {
		t.Fatal("Raft takes an answer with these words for a granted pre-vote")
	}
}

func TestPlan(t *testing.T) {
	voter := func(id string) memberStatus {
		return memberStatus{server: server{id, id[:1] + ":1#" + id}, voter: true, alive: true, caughtUp: true}
	}
	dead := func(id string) memberStatus { s := voter(id); s.alive, s.caughtUp = false, false; return s }
	replaced := func(id string) memberStatus { s := dead(id); s.replaced = true; return s }
	leaving := func(id string) memberStatus { s := voter(id); s.departed = true; return s }
	away := func(id string) memberStatus { s := dead(id); s.departed = true; return s }
	newcomer := func(id string) memberStatus { s := voter(id); s.voter = false; return s }
	slow := func(id string) memberStatus { s := newcomer(id); s.caughtUp = false; return s }
	for _, c := range []struct {
		name string
		all  []memberStatus
		want change
	}{
		{"nothing to do", []memberStatus{voter("a1"), voter("b1"), voter("c1")}, change{}},
		{"dead is not gone", []memberStatus{voter("a1"), voter("b1"), dead("c1")}, change{}},
		{"newcomer is behind", []memberStatus{voter("a1"), voter("b1"), slow("c2")}, change{}},
		{"newcomer has caught up", []memberStatus{voter("a1"), voter("b1"), newcomer("c2")}, change{promote: "c2"}},
		{"lost disk goes before its successor votes", []memberStatus{voter("a1"), voter("b1"), replaced("c1"),
			newcomer("c2")}, change{remove: "c1"}},
		{"lost disk stays until its successor is a member", []memberStatus{voter("a1"), voter("b1"), replaced("c1")},
			change{}},
		{"removal would cost the majority", []memberStatus{voter("a1"), dead("b1"), replaced("c1"), slow("c2")},
			change{}},
		{"promotion would cost the majority", []memberStatus{voter("a1"), dead("b1"), replaced("c1"), newcomer("c2")},
			change{}},
		{"group is not full yet", []memberStatus{voter("a1"), newcomer("b1"), slow("c1")}, change{promote: "b1"}},
		{"group grows", []memberStatus{voter("a1"), voter("b1"), voter("c1"), newcomer("d1")}, change{promote: "d1"}},
		{"leaves for good", []memberStatus{voter("a1"), voter("b1"), leaving("c1")}, change{remove: "c1"}},
		{"two of three leave for good", []memberStatus{voter("a1"), leaving("b1"), leaving("c1")},
			change{remove: "b1"}},
		{"second of two leaves for good", []memberStatus{voter("a1"), leaving("c1")}, change{remove: "c1"}},
		{"taken away while another one is down", []memberStatus{voter("a1"), dead("b1"), away("c1")}, change{}},
		{"taken away", []memberStatus{voter("a1"), voter("b1"), away("c1")}, change{remove: "c1"}},
		{"leaves before it has a vote", []memberStatus{voter("a1"), {server: server{"b1", "b:1#b1"}, alive: true,
			caughtUp: true, departed: true}}, change{remove: "b1"}},
		{"wiped twice", []memberStatus{voter("a1"), voter("b1"), voter("c2"),
			{server: server{"c1", "c:1#c1"}, replaced: true}}, change{remove: "c1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := plan(c.all); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestDecide(t *testing.T) {
	fresh := func(id string) hello { return hello{ID: id + "-1", Address: id + ":1#1"} }
	peers := []string{"a:1", "b:1", "c:1"}
	self := func(id string) server { return server{id + "-1", id + ":1#1"} }
	all := []server{self("a"), self("b"), self("c")}
	member := func(id, cluster, leader string, initial ...server) hello {
		h := fresh(id)
		h.ClusterID, h.Leader, h.Initial, h.Votes = cluster, leader, initial, true
		return h
	}
	hung := member("b", "x", "a:1#0")
	hung.Quiet = time.Minute
	recovered := func(id, cluster, leader string) hello {
		h := member(id, cluster, leader)
		h.Generation = 7
		return h
	}
	for _, c := range []struct {
		name    string
		self    string
		answers []hello
		alone   bool
		taken   string
		want    step
	}{
		{"first of all fresh", "a", []hello{fresh("b"), fresh("c")}, false, "", step{bootstrap: all}},
		{"not the first", "b", []hello{fresh("a"), fresh("c")}, false, "",
			step{wait: "waiting for a-1 to bootstrap the group"}},
		{"one does not answer", "a", []hello{fresh("b")}, false, "",
			step{wait: "a new group is bootstrapped once all of its replicas answer; missing: c:1"}},
		{"one knows a group", "a", []hello{fresh("b"), member("c", "x", "")}, false, "",
			step{cluster: "x", wait: "the group has no leader that could add this replica"}},
		{"group with a leader", "a", []hello{member("b", "x", "b:1#1")}, false, "",
			step{cluster: "x", leader: "b:1#1"}},
		{"one names a former leader", "a", []hello{hung, member("c", "x", "c:1#1")}, false, "",
			step{cluster: "x", leader: "c:1#1"}},
		{"one of the first voters", "c", []hello{member("a", "x", "", all...)}, false, "",
			step{bootstrap: all, cluster: "x"}},
		{"new incarnation of a first voter", "c", []hello{member("a", "x", "", self("a"), server{"c-0", "c:1#0"})},
			false, "",
			step{cluster: "x", wait: "the group has no leader that could add this replica"}},
		{"marker won", "b", nil, true, "", step{bootstrap: []server{self("b")}}},
		{"marker won beside a group", "b", []hello{member("a", "x", "a:1#1")}, true, "",
			step{cluster: "x", leader: "a:1#1"}},
		{"marker taken", "a", []hello{fresh("b"), fresh("c")}, false, "x",
			step{lost: true, wait: "group x exists, but the disks of all its replicas are empty"}},
		{"marker taken, one does not answer", "a", []hello{fresh("b")}, false, "x",
			step{wait: "group x exists, but none of its replicas answers: start them; missing: c:1"}},
		{"not in the list of first replicas", "d", []hello{fresh("a"), fresh("b"), fresh("c")}, false, "",
			step{wait: "the replicas in --peers have not bootstrapped the group yet"}},
		{"recovered group beside a member of the old one", "c", []hello{member("a", "x", "a:1#1"),
			recovered("b", "x", "b:1#1")}, false, "",
			step{cluster: "x", generation: 7, leader: "b:1#1"}},
		{"two groups", "a", []hello{member("b", "x", "b:1#1"), member("c", "y", "c:1#1")}, false, "",
			step{wait: "b-1 belongs to group x, but c-1 belongs to group y: remove the wrong one from --peers"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := decide(fresh(c.self), peers, c.answers, c.alone, c.taken)
			if diff := cmp.Diff(c.want, got, cmp.AllowUnexported(step{}, server{})); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestForeignGroupNeedsAMajorityOfPeers(t *testing.T) {
	of := func(groups ...string) (answers []hello) {
		for _, g := range groups {
			answers = append(answers, hello{ClusterID: g})
		}
		return answers
	}
	for name, c := range map[string]struct {
		answers []hello
		want    string
	}{
		"two of another":               {of("b", "b"), "b"},
		"one misplaced peer":           {of("a", "b"), ""},
		"one misplaced peer, one down": {of("b"), ""},
		"fresh peers":                  {of("", ""), ""},
		"two different others":         {of("b", "c"), ""},
		"nobody answers":               {nil, ""},
	} {
		if got := foreignGroup("a", 3, c.answers); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
