package rollout

import (
	"slices"
	"strings"
	"testing"
)

func secondWave() State {
	return State{StartedWaveCount: 2, Members: []Member{
		{Name: "a", Wave: 1, Phase: Healthy, Changed: true},
		{Name: "b", Wave: 2, Phase: Failed, Changed: true, Problem: Problem{Reason: "invalid", Detail: "invalid: x"}},
		{Name: "c", Wave: 2, Phase: Progressing, Changed: true, Problem: Problem{Reason: "0 of 1 ready"}},
		{Name: "d", Wave: 3, Phase: Pending},
		{Name: "e", Phase: Skipped, Problem: Problem{Reason: "disconnected"}},
	}}
}

func TestStateError_QuotesDetailOnlyOnRequest(t *testing.T) {
	s := secondWave()
	s.Outcome = Stopped
	const want = "rollout stopped in wave 2 of 3 (3 of 5 clusters changed, 1 not started):\n  b: invalid"
	if got := s.Error(false); got != want {
		t.Errorf("Error(false) = %q, want %q", got, want)
	}
	if got := s.Error(true); got != want+": x" {
		t.Errorf("Error(true) = %q, want %q", got, want+": x")
	}
}

func TestStateError_ListsProgressingMembersIfNoneFailed(t *testing.T) {
	s := secondWave()
	s.Outcome, s.Reason, s.Members[1].Phase = Stopped, "aborted", Healthy
	if got, want := s.Error(false), "1 not started): aborted:\n  c: 0 of 1 ready"; !strings.HasSuffix(got, want) {
		t.Errorf("Error = %q, want the suffix %q", got, want)
	}
}

func TestStateWarnings_NameSkippedAndFailedMembers(t *testing.T) {
	want := []string{
		"1 of 5 clusters were skipped:\n  e: disconnected",
		"1 of 5 clusters failed, which maxFailures allows:\n  b: invalid",
	}
	if got := secondWave().Warnings(false); !slices.Equal(got, want) {
		t.Errorf("Warnings = %q, want %q", got, want)
	}
}

func TestStateProgress_DescribesCurrentWave(t *testing.T) {
	const want = "wave 2 of 3: 0 of 2 clusters done, 1 failed; waiting for c: Progressing"
	if got := secondWave().Progress(); got != want {
		t.Errorf("Progress = %q, want %q", got, want)
	}
}

func TestList_TruncatesLongLists(t *testing.T) {
	got := FormatList(slices.Repeat([]string{"x"}, maxListedMembers+3))
	if strings.Count(got, "x") != maxListedMembers || !strings.HasSuffix(got, "\n  … and 3 more") {
		t.Errorf("List = %q", got)
	}
}
