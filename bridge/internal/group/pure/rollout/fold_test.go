package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

func crashingMembers(count int, phase Phase) (members []Member) {
	for i := 1; i <= count; i++ {
		members = append(members, Member{Name: fmt.Sprint("prod-", i), Wave: 1, Phase: phase,
			Problem: Problem{Reason: fmt.Sprintf("pod web-%d: crash loop", i), Summary: "crash loop"}})
	}
	return members
}

func TestFoldReasons_NamesFewMembers(t *testing.T) {
	for count, want := range map[int]string{
		1:  "prod-1: pod web-1: crash loop",
		2:  "crash loop in prod-1 and prod-2",
		3:  "crash loop in prod-1, prod-2 and prod-3",
		16: "crash loop in prod-1, prod-2 and 14 more",
	} {
		if got := strings.Join(SummarizeReasons(crashingMembers(count, Failed)), "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStateError_FoldsEqualReasons(t *testing.T) {
	s := State{StartedWaveCount: 1, Outcome: Stopped, Members: crashingMembers(5, Failed)}
	s.Members[1].Problem = Problem{Reason: "forbidden"}
	s.Members[4].Detail = "secret"
	for detailed, want := range map[bool]string{
		false: ":\n  crash loop in prod-1, prod-3 and 2 more\n  prod-2: forbidden",
		true:  ":\n  crash loop in prod-1, prod-3 and prod-4\n  prod-2: forbidden\n  prod-5: secret",
	} {
		if got := s.Error(detailed); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want the suffix %q", got, want)
		}
	}
}

func TestStateError_NamesProgressingMembersWithTheSameReason(t *testing.T) {
	s := State{StartedWaveCount: 1, Outcome: Stopped, Members: crashingMembers(4, Progressing)}
	s.Members[1].Phase, s.Members[1].Summary = Failed, "crash loop; not resolved within 30s"
	s.Members[2].Problem = Problem{Reason: "1 of 2 pods ready", Summary: "1 of 2 pods ready"}
	s.Members[3].Problem = Problem{}
	want := ":\n  prod-2: pod web-2: crash loop; same reason in prod-1"
	if got := s.Error(false); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want the suffix %q", got, want)
	}
}

func TestStateProgress_FoldsAndLimitsReasons(t *testing.T) {
	s := State{StartedWaveCount: 1, Members: crashingMembers(6, Progressing)}
	for i := 2; i < len(s.Members); i++ {
		s.Members[i].Problem = Problem{Reason: "live text", ReasonCode: reasoncode.Code(fmt.Sprint("Code", i))}
	}
	const want = "waiting for 6 clusters: Progressing in prod-1 and prod-2; prod-3: Code2; prod-4: Code3; … and 2 more"
	if got := s.Progress(); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want the suffix %q", got, want)
	}
}
