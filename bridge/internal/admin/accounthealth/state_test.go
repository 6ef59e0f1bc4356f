package accounthealth

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	dynamicaccounts "github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestStates_AreInTheManualsDiagram(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/accounts.md")
	must.NoError(t, err)
	_, diagram, _ := strings.Cut(string(page), "```text\n")
	diagram, _, _ = strings.Cut(diagram, "```")
	words := regexp.MustCompile(`\w+`).FindAllString(diagram, -1)

	isReached := map[State]bool{}
	for r := range everyResult {
		isReached[r.State] = true
	}
	for _, state := range dynamicaccounts.States() {
		isReached[evaluate(dynamic(string(state), "")).State] = true
	}

	for state := range isReached {
		if !slices.Contains(words, state.Label()) {
			t.Errorf("the diagram lacks the state %s", state.Label())
		}
	}
	for _, state := range States() {
		if !isReached[state] {
			t.Errorf("no combination of conditions has the state %s", state)
		}
	}
}

func TestToProto_ReportsMovesInStateAndHealth(t *testing.T) {
	type values struct{ state, health, code string }
	for name, test := range map[string]struct {
		result *Result
		want   values
	}{
		"waiting":        {evaluate(waiting()), values{"waiting", "waiting", "WaitingForHandover"}},
		"returning":      {evaluate(connected, paused, returning), values{"returning", "returning", ""}},
		"not polled yet": {evaluate(returning, waiting()), values{"returning", "returning", ""}},
	} {
		a := test.result.ToProto()
		if got := (values{a.GetState(), a.GetHealth(), a.GetProblemCode()}); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
