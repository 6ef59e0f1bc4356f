package stagetimeout

import (
	"testing"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func TestIsWaiting(t *testing.T) {
	now := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	running := func(id, parent string, age, timeout time.Duration) *orcaStage {
		return &orcaStage{Id: id, ParentId: parent, Status: statusRunning, StartTimeMs: ago(age),
			TimeoutMs: new(timeout.Milliseconds())}
	}
	withTask := func(age time.Duration) *orcaStage {
		return &orcaStage{Id: "deploy", Status: statusRunning, TaskStartTimesMs: []int64{ago(age)}}
	}
	window := func(parent string) *orcaStage {
		return &orcaStage{Id: "window", ParentId: parent, Type: executionWindowType, Status: "SUCCEEDED",
			StartTimeMs: ago(5 * time.Hour), EndTimeMs: ago(time.Minute)}
	}
	recent := running("deploy", "parent", time.Second, time.Hour)
	delayed := running("deploy", "", 5*time.Hour, time.Hour)

	for name, c := range map[string]struct {
		stages []*orcaStage
		want   bool
	}{
		"11 seconds left":          {[]*orcaStage{running("deploy", "", 49*time.Second, time.Minute)}, true},
		"9 seconds left":           {[]*orcaStage{running("deploy", "", 51*time.Second, time.Minute)}, false},
		"timeout of zero":          {[]*orcaStage{running("deploy", "", time.Second, 0)}, false},
		"recent task":              {[]*orcaStage{withTask(59 * time.Minute)}, true},
		"task near its hour":       {[]*orcaStage{withTask(time.Hour - 5*time.Second)}, false},
		"parent timed out":         {[]*orcaStage{recent, running("parent", "", time.Hour, time.Minute)}, false},
		"other stage timed out":    {[]*orcaStage{recent, running("other", "", time.Hour, time.Minute)}, true},
		"circular parents":         {[]*orcaStage{recent, running("parent", "deploy", 0, time.Hour)}, false},
		"own execution window":     {[]*orcaStage{delayed, window("deploy")}, true},
		"window of another stage":  {[]*orcaStage{delayed, window("other")}, false},
		"stage that has ended":     {[]*orcaStage{{Id: "deploy", Status: "TERMINAL"}}, false},
		"stage that is not listed": {nil, false},
	} {
		timeline := &clouddriverv1.StageTimeline{StageId: "deploy", Stages: c.stages}
		if got := IsWaiting(timeline, now); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestIsNear_AcceptsTheReportsOfOlderPlugins(t *testing.T) {
	if IsNear(nil, time.Now()) {
		t.Error("a report without a timeline is near its timeout")
	}
}
