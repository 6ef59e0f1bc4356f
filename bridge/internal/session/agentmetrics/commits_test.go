package agentmetrics

import (
	"fmt"
	"testing"
	"time"
)

// committed is an agent's histogram with so many changes below 50, 100 and 200 ms.
func committed(below50, below100, below200 int) []byte {
	return fmt.Appendf(nil, `# TYPE fairlead_agent_commit_seconds histogram
fairlead_agent_commit_seconds_bucket{le="0.05"} %d
fairlead_agent_commit_seconds_bucket{le="0.1"} %d
fairlead_agent_commit_seconds_bucket{le="0.2"} %d
fairlead_agent_commit_seconds_bucket{le="+Inf"} %[3]d
fairlead_agent_commit_seconds_sum 1
fairlead_agent_commit_seconds_count %[3]d
`, below50, below100, below200)
}

func TestHowSoonChangesWereStoredIsToldOfWhatHappenedBetweenTwoTexts(t *testing.T) {
	s := New(nil)
	put := func(session string, text []byte) {
		t.Helper()
		if err := s.Put(Agent{Session: session, Name: session, Identity: session}, text); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now().Truncate(time.Minute)
	s.now = func() time.Time { return began.Add(time.Second) }
	put("a", committed(5000, 5000, 5000)) // before the bridge knew it
	put("b", committed(0, 0, 0))
	if said := s.CommitLatencies(); len(said) != 0 {
		t.Fatalf("%v", said)
	}
	put("a", committed(5000, 5100, 5100))
	put("b", committed(0, 0, 100))
	said := s.CommitLatencies()
	if c := said[0]; len(said) != 1 || !c.Minute.Equal(began) || c.Changes != 200 || c.Median != 100*time.Millisecond ||
		c.P99 != 198*time.Millisecond {
		t.Errorf("%+v", c)
	}
	// An agent that was started again counts from 0.
	put("a", committed(1, 1, 1))
	if again := s.CommitLatencies(); again[0] != said[0] {
		t.Errorf("%+v", again)
	}
}
