package dynamic

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTransitions_CoverEveryStateAndEvent(t *testing.T) {
	for _, state := range States() {
		for _, kind := range EventKinds() {
			if _, ok := transitions[state][kind]; !ok {
				t.Errorf("%s × %s: no rule", state, kind)
			}
		}
	}
	if len(transitions) != len(States()) {
		t.Errorf("the table has %d states, %d are listed", len(transitions), len(States()))
	}
}

func TestTransitions_MatchReadme(t *testing.T) {
	var b strings.Builder
	b.WriteString("| |")
	for _, kind := range EventKinds() {
		fmt.Fprintf(&b, " %s |", kind)
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", len(EventKinds())) + "\n")
	for _, state := range States() {
		fmt.Fprintf(&b, "| **%s** |", state)
		for _, kind := range EventKinds() {
			switch m := transitions[state][kind]; {
			case m.rejectionHint != "":
				b.WriteString(" rejected |")
			case m.nextState == "":
				b.WriteString(" |")
			case m.nextState == state:
				b.WriteString(" same state |")
			default:
				fmt.Fprintf(&b, " %s |", m.nextState)
			}
		}
		b.WriteString("\n")
	}
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), b.String()) {
		t.Errorf("README.md is out of date; want this table:\n%s", b.String())
	}
}

// TestStep_DeletesFromEveryState checks that a deletion completes from every state without an agent.
func TestStep_DeletesFromEveryState(t *testing.T) {
	for _, state := range States() {
		a := Account{Name: "a", State: state, Revision: 1}
		var r StepResult
		for _, kind := range []EventKind{Delete, TimerExpired, RemovalFailed, TimerExpired, TimerExpired,
			RemovalCompleted} {
			var err error
			if r, err = Step(a, Event{Kind: kind, Reason: "the database is away"}); err != nil {
				t.Fatalf("%s, %s: %v", state, kind, err)
			}
			a = r.Account
		}
		if !r.Deleted {
			t.Errorf("%s: final state is %s", state, a.State)
		}
	}
}

// TestScripts runs the scripts in testdata. Each line has an event and the expected result.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	a := Account{Name: "prod", State: Inactive, Revision: 1}
	lines := bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		step, want, found := strings.Cut(line, "->")
		if !found {
			t.Fatalf("line %d: no ->", n)
		}
		e := parseEvent(t, strings.TrimSpace(step), a)
		r, err := Step(a, e)
		got := ""
		switch {
		case errors.Is(err, ErrInvalidState):
			got = "refused"
		case err != nil:
			t.Fatal(err)
		default:
			a = r.Account
			got = formatResult(r)
		}
		if want = strings.TrimSpace(want); got != want {
			t.Fatalf("line %d: %s\n got %s\nwant %s", n, line, got, want)
		}
	}
}

// parseEvent parses an event such as "chosen zone a", "served agent-1", "refused former REASON" or "due".
func parseEvent(t *testing.T, text string, a Account) Event {
	t.Helper()
	for _, kind := range EventKinds() {
		rest, ok := strings.CutPrefix(text, string(kind))
		if !ok || rest != "" && rest[0] != ' ' {
			continue
		}
		rest = strings.TrimSpace(rest)
		e := Event{Kind: kind, Revision: a.Revision}
		if remainder, ok := strings.CutPrefix(rest, "former "); ok {
			e.Revision, rest = a.Revision-1, remainder
		}
		switch kind {
		case PlacementChosen:
			e.Placement = rest
		case AccountServed:
			e.Agent = rest
		default:
			e.Reason = rest
		}
		return e
	}
	t.Fatalf("unknown event %q", text)
	return Event{}
}

func formatResult(r StepResult) string {
	if !r.Changed {
		return "nothing"
	}
	if r.Deleted {
		return "gone"
	}
	text := string(r.Account.State)
	if r.Account.Revision > 1 {
		text += fmt.Sprintf(" revision %d", r.Account.Revision)
	}
	if r.Account.Placement != "" {
		text += " at " + r.Account.Placement
	}
	switch {
	case r.TimerDelay == 0:
		text += ", at once"
	case r.TimerDelay > 0:
		text += ", " + r.TimerDelay.Round(time.Second).String()
	}
	if r.Account.Reason != "" {
		text += " (" + r.Account.Reason + ")"
	}
	return text
}
