package agentmetrics

import (
	"fmt"
	"testing"
	"time"
)

// commitHistogram returns an agent's histogram with the given numbers of changes below 50, 100 and 200 ms.
func commitHistogram(below50, below100, below200 int) []byte {
	return fmt.Appendf(nil, `# TYPE fairlead_agent_commit_seconds histogram
fairlead_agent_commit_seconds_bucket{le="0.05"} %d
fairlead_agent_commit_seconds_bucket{le="0.1"} %d
fairlead_agent_commit_seconds_bucket{le="0.2"} %d
fairlead_agent_commit_seconds_bucket{le="+Inf"} %[3]d
fairlead_agent_commit_seconds_sum 1
fairlead_agent_commit_seconds_count %[3]d
`, below50, below100, below200)
}

func TestCommitLatencies_UsesDifferenceBetweenReports(t *testing.T) {
	s := New(nil)
	put := func(session string, text []byte) {
		t.Helper()
		if err := s.Put(Agent{SessionID: session, Name: session, Identity: session}, text); err != nil {
			t.Fatal(err)
		}
	}
	start := time.Now().Truncate(time.Minute)
	s.now = func() time.Time { return start.Add(time.Second) }
	put("a", commitHistogram(5000, 5000, 5000)) // Changes before the first report are not counted.
	put("b", commitHistogram(0, 0, 0))
	if got := s.CommitLatencies(); len(got) != 0 {
		t.Fatalf("%v", got)
	}
	put("a", commitHistogram(5000, 5100, 5100))
	put("b", commitHistogram(0, 0, 100))
	got := s.CommitLatencies()
	if c := got[0]; len(got) != 1 || !c.Minute.Equal(start) || c.ChangeCount != 200 ||
		c.Median != 100*time.Millisecond || c.P99 != 198*time.Millisecond {
		t.Errorf("%+v", c)
	}
	// A restarted agent counts from 0 again.
	put("a", commitHistogram(1, 1, 1))
	if afterRestart := s.CommitLatencies(); afterRestart[0] != got[0] {
		t.Errorf("%+v", afterRestart)
	}
}
